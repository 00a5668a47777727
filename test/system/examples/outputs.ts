/** What each program in `examples` prints. */
export const expected: Readonly<Record<string, RegExp>> = {
  'basic.mjs': /^stored in greetings, partition 0, offset 0\nhello\nhow are you\?\n$/,
  'batch.mjs': /^1000 stored, the last one at offset 999\n$/,
  'consumer-group.mjs': /^anna: lamp, book, chair\nben: lamp, book, chair\nthe last mail was for ben\n$/,
  'delayed.mjs': /^(\S+-0-0) waiting \S+Z\n(\S+-0-1) waiting \S+Z\nmoved to \S+Z\n\2 cancelled\n$/,
  'delayed-debounce.mjs': /^anna has 3 new comments\n$/,
  'delayed-order-expiry.mjs': /^order-1: paid\norder-2: expired\n$/,
  'delayed-headers.mjs': /^now\nin one second\nin two seconds\n$/,
  'delayed-test.mjs': /^delivered after 40 days\n$/,
  'exactly-once.mjs': /^the printer is on fire: again\ninvoice for a lamp\ninvoice for a book\ninvoice for a chair\n$/,
  'from-kafkajs.mjs': /^(instance [12] now uses the SDK\n){2}\d+ orders were sent, and 0 were lost\n$/,
  'high-performance.mjs': /^200000 messages in [\d.]+ s: \d+ a second\n$/,
  'jobs-basic.mjs': /^3: for the boss\n2: daily\n1: monthly\n$/,
  'jobs-broker.mjs': /^true\norder 17: pack one lamp\norder 18: pack one book\n$/,
  'jobs-control.mjs': /^indexed version 3\nthe export is cancelled\n$/,
  'jobs-flow.mjs':
    /^done holiday.zip: small-sea small-sand small-sun small-boat small-fish\ndone pets.zip: small-cat\nat most 2 photos/,
  'jobs-key-rates.mjs': /^anna: first\nben: invoice\nanna: first\nanna: second\n$/,
  'jobs-order-timeout.mjs': /^lamp was paid\nbook was not paid: cancelled\n$/,
  'jobs-persistence.mjs': /^waiting: 2\nresize cat\.png\nresize dog\.png\n$/,
  'jobs-redis.mjs': /^pack one lamp\n$/,
  'jobs-retry.mjs': /^(attempt [123]: no connection\n){3}online again\nsent to anna\n$/,
  'nightly-report.mjs': /^(report of \d{4}-\d\d-\d\d, started at (02:30|03:00) in Berlin\n){3}$/,
  'ordered.mjs': /^order-1: created, paid, shipped\norder-2: created, paid, shipped\n$/,
  'outbox.mjs': /^a lamp was ordered\na book was ordered\na chair was ordered\n$/,
  'retries.mjs':
    /^(?=[\s\S]*sent: a lamp for anna\n)(?=[\s\S]*sent: a lamp for ben\n)[\s\S]*attempt 1 for nobody failed\n[\s\S]*attempt 3 for nobody failed\ngave up nobody after 3 attempts: Error: unknown address\nsent: a lamp for nobody\n$/,
  'tracing.mjs': /^checkout\n {2}send purchases\n {4}process purchases\n {6}send parcels\n$/,
  'transactions.mjs': /^lamp commit\nunicorn rollback\nbook unknown\nasked about book\nthe book was sent\n$/
}
