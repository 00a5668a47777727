/** The command scripts, each for a fresh server; see play.ts. */
export const scripts: Readonly<Record<string, string>> = {
  'a job from its put to its delete': `
    a put 1 0 60 5~hello
    a put 5 0 60 0~
    a reserve
    a stats-job 1
    a delete 1
    a delete 1
    b reserve-with-timeout 0
    a delete 2
    b delete 2
    a reserve-with-timeout 0
    a release 2 0 0
    a bury 2 0
    a touch 2`,

  'the smallest priority of all watched tubes is first, then the smallest id': `
    a use emails
    a put 10 0 60 1~a
    a put 5 0 60 1~b
    a use fax
    a put 5 0 60 1~c
    a put 1 0 60 1~d
    b watch emails
    b watch fax
    b ignore default
    b list-tubes-watched
    b reserve
    b reserve
    b reserve
    b reserve
    b release 2 7 0
    b release 1 7 0
    b reserve
    b reserve
    b reserve-with-timeout 0`,

  'release, bury and kick': `
    a put 9 0 60 1~a
    a put 9 0 60 1~b
    a put 9 30 60 1~c
    a peek-delayed
    a reserve
    a reserve
    a bury 2 3
    a bury 1 3
    a bury 1 3
    a peek-buried
    a stats-job 2
    a kick 1
    a peek-ready
    a stats-job 2
    a kick-job 1
    a kick-job 1
    a kick-job 99
    a kick 5
    a kick 5
    a stats-job 3
    a reserve-job 3
    b reserve-job 3
    b reserve-job 77
    a release 3 4 20
    a stats-job 3
    a kick-job 3
    b reserve-job 3
    b bury 3 1
    a reserve-job 3
    a delete 3
    a peek 3
    a peek 2
    a stats-tube default`,

  'a worker that waits gets the next job; its place in the line counts': `
    a+ reserve
    50
    b+ reserve-with-timeout 20
    50
    c put 0 0 60 3~one
    a<
    c put 0 0 60 3~two
    b<
    c put 0 0 60 5~three
    a+ reserve-with-timeout 1
    a<
    a reserve-with-timeout 0
    a reserve-with-timeout 1`,

  'the jobs of a client that leaves are there for others': `
    a put 0 0 60 1~x
    a reserve
    b reserve-with-timeout 0
    b+ reserve
    a leave
    b<
    b stats-job 1
    b.
    c reserve
    c+ quit
    c<
    d reserve`,

  'a client that ends its side gets all its answers': `
    a*2 put 0 0 60 1~x~reserve
    a+ delete 1
    a.
    b+ reserve
    50
    b.
    c put 0 0 60 1~y
    d! reserve-with-timeout 9~delete 2~reserve~use fax~
    d.`,

  'time to run': `
    a put 0 0 2 1~x
    a reserve
    a reserve-with-timeout 0
    a reserve
    a touch 1
    a stats-job 1
    1200
    a reserve-with-timeout 0
    b+ reserve
    b<
    a release 1 0 0
    a delete 1
    b stats-job 1
    b delete 1
    a put 0 0 0 1~y
    a reserve
    1100
    a touch 2
    a delete 2`,

  'a ready job comes in spite of a deadline': `
    a put 0 0 1 1~x
    a put 0 0 60 1~y
    a reserve
    a reserve
    a reserve
    a reserve-with-timeout 0`,

  'delays end': `
    a put 0 1 60 1~x
    a stats-job 1
    a reserve-with-timeout 0
    a reserve
    a release 1 0 1
    a reserve`,

  'pauses of tubes': `
    a pause-tube nobody 1
    a put 0 0 60 1~x
    a pause-tube default 1
    a stats-tube default
    a reserve-with-timeout 0
    a reserve
    a release 1 0 0
    a pause-tube default 60
    a reserve-with-timeout 0
    a pause-tube default 0
    a reserve
    a pause-tube   default   0
    a pause-tubedefault 0
    a pause-tube -x 1
    a pause-tube default
    a pause-tube default x
    a pause-tube default 1\\x20
    a pause-tube default 4294967296`,

  'tubes exist as long as somebody needs them': `
    a list-tubes
    a list-tube-used
    a use emails
    a list-tube-used
    a list-tubes
    a stats-tube emails
    a stats-tube default
    a use fax
    a stats-tube emails
    a put 0 0 60 1~x
    a use default
    a stats-tube fax
    b watch fax
    b watch fax
    b watch gas
    b watch hay
    b ignore fax
    b list-tubes-watched
    b ignore nobody
    b ignore default
    b ignore gas
    b ignore hay
    b list-tubes
    a delete 1
    a list-tubes`,

  'malformed lines': `
    a
    a nothing
    a Put 0 0 0 1
    a put 0 0 0
    a put 0 0 0\\x20
    a put -1 0 0 1
    a put 0 0 0 1x
    a put 0 0 0 1\\x20
    a put 4294967296 0 0 1
    a put 0 4294967296 0 1
    a put 0 0 4294967296 1
    a put 0 0 0 4294967296
    a put  4294967295   4294967295  4294967295  1~x
    a stats-job 1
    a delete
    a delete\\x20
    a delete x
    a delete 1x
    a delete 1\\x20
    a delete -1
    a delete 0
    a delete 18446744073709551615
    a delete 18446744073709551616
    a delete 00000000000000000000000000000000000000000000000000000000000000001
    a reserved
    a reserve\\x20
    a reserve-with-timeout
    a reserve-with-timeout x
    a reserve-with-timeout 0x
    a reserve-with-timeout 4294967296
    a reserve-with-timeout 9223372036854775808
    a reserve-job
    a reserve-job\\x20
    a reserve-job 18446744073709551616
    a release 1
    a release 1 1
    a release 1 1 1x
    a release 1 4294967296 1
    a release 1 1 4294967296
    a bury 1
    a bury 1 x
    a touch x
    a kick
    a kick\\x20
    a kick x
    a kick 1x
    a kick -1
    a kick   +3 and more
    a kick 18446744073709551615
    a kick 18446744073709551616
    a kick-job x
    a peek
    a peek\\x20
    a peek x
    a peek 0
    a peek-ready\\x20
    a peek-readyx
    a peek-delayed x
    a peek-buried x
    a peek-nothing
    a stats-job
    a stats-job 0
    a stats-job x
    a stats-x
    a stats\\x20
    a stats-tube
    a stats-tube\\x20
    a stats-tube x y
    a list-tubes x
    a list-tube-used x
    a list-tubes-watched x
    a list-tube
    a use
    a use\\x20
    a use -x
    a use x y
    a use  x
    a use x,y
    a use ABCxyz019-+/;.$_()
    a use n{200}
    a use n{201}
    a watch n{200}
    a watch n{201}
    a watch -x
    a ignore n{201}
    a ignore x y
    a stats-tube n{201}
    a pause-tube n{201} 1
    a put\\x00 0 0 0 1
    a \\x00
    a use x\\x00
    a use \\xff
    a list-tubes`,

  'long lines': `
    a use n{218}
    a use n{300}
    a use n{2000}
    a list-tube-used
    a! use n{100}
    50
    a n{100}
    a! use n{100}
    50
    a n{150}
    a list-tube-used`,

  'lines without a return, and in pieces': `
    a! stats\\x0a
    a use fax
    a! us
    50
    a! e ga
    50
    a s
    a! use hay\\x0d
    50
    a! \\x0a
    a<
    a! put 0 0 60 5~he
    50
    a! llo\\x0d
    50
    a! \\x0a
    a<
    a peek 1
    a! put 0 0 60 4~\\x00\\x0d\\x0a\\x00
    a\\x20
    a peek 2`,

  'bodies that are too large or do not end': `
    a put 0 0 0 65536~x{65536}
    a put 0 0 0 65535~x{65535}
    a peek 1
    a put 0 0 0 100000 and more~x{100000}
    a put 0 0 0 3~abcde
    a<
    a put 0 0 0 3~abcd
    a put 0 0 0 3~a
    a list-tube-used`,

  'many commands at once': `
    a*5 use gas~use fax~watch fax~list-tube-used~nothing
    a! put 0 0 60 1~a~put 0 0 60 1~b~put 0 0 60 1~c~reserve~delete 1~delete 1~delete 3~watch gas~reserve~release 2 0 0~reserve~reserve~delete 2~delete 3~kick 1~peek-ready~
    a<11
    b use gas
    b put 0 0 60 1~d
    a<5
    b+ quit
    b<`,

  statistics: `
    a stats
    b put 0 0 60 1~a
    b put 2000 0 60 1~b
    b put 0 60 60 1~c
    b use fax
    b put 0 0 60 1~d
    b reserve
    b reserve
    b bury 2 0
    c+ reserve
    50
    a kick-job 1
    a reserve-with-timeout 0
    a peek 1
    a peek-ready
    a stats-tube default
    a stats-tube fax
    a stats
    b.
    c<`
}
