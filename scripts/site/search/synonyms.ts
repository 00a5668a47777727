/** The words in which users of other brokers and job queues may ask. Add terms of the field here, never questions. */
import { wordsOf } from './terms.ts'

/** Each phrase finds the others of its line. Where a line has `>`, the phrases before it find only those after it. */
const table = `
delete, remove
drop, destroy, erase, rid > delete, remove
purge, clear, drain, truncate, wipe, flush, obliterate, clean, cleanup > empty, purge, delete, remove
delete all, remove all > empty, purge
increase, grow, expand, extend, scale out, scale up > add, raise, more, increase
scale > add, more
add partitions, more partitions, repartition > increase number partitions
decrease, reduce, lower, shrink, fewer, scale down
alter, modify, update, edit, adjust, override, set > change, set
list, show, see, view, inspect, describe, display, browse, look
check, find out > see, show, inspect, find
search, find, look up, lookup, query
count, number, many
enable, activate > turn, secure
disable, deactivate > turn off
config, configure, setting, option, property, parameter
setup > install, create, start, configure
make, new > create
prevent, avoid
stop > cancel, pause, remove
abort, revoke, withdraw, terminate > cancel
ignore, discard > skip, drop
suspend, temporarily, unpause, resume > pause
move, migrate, switch
reassign, reassignment, redistribute, balance > move, rebalance, spread
uneven, unevenly, skew, unbalanced, imbalance, hot > spread, evenly, rebalance
decommission, retire > remove
compare, comparison, alternative, beside
vs, versus, difference > differ, beside, choose
support, compatible, compatibility
replacement, equivalent > compatibility, migrate, beside
max, maximum, limit, largest
min, minimum
big, large, huge, oversized, larger, bigger
multiple, several, many, two
multi > several
single, one
constantly, continuously, endless, frequent, repeatedly > keeps
immediately, instantly > at once, now
auto, automatic, by itself
everything, entire, whole > all
given, particular, certain, specific
length, depth > count
big, space, usage > size
own, custom
forever, infinite, indefinitely, unlimited > for ever, infinity, no limit, retention
no, not, nothing
no, null > without
latest, newest, last, recent
earliest, oldest, beginning
timestamp, date, datetime > time, date
quickstart, tutorial, hello world, beginner > quick start, first program, tour
example, sample, programmatically > program
await > wait
handle exception, exception handling, handle error, error handling > handler throws, handler fails
mandatory, optional, necessary > required
dump > export
distribute > spread, assign, divide

message, record
event > message
payload, body, data > value, message
produce, send, publish, write
producer, publisher > produce, send, producer
consume, read, receive
subscribe, listen, poll > read, consume
consumer, subscriber, consumption > consume, consumer
node, server, instance > broker, machine
ttl, time to live, expire, retain, lifetime > retention, expire, keep
replay, rewind, reprocess, reread, reconsume > reset offsets, read again, replay, seek
lag, backlog, fall behind, pile up
keep up, catch up > fall behind, lag
duplicate, twice, deduplication, dedupe, dedup, more than once, multiple times
unique, idempotent > idempotency key, only once, duplicate
redeliver, again > again, twice
dlq, dlt, dead letter queue, deadletter > dead letter
poison, deserialization error, malformed, unparsable > bad data, keeps failing, dead letter
fifo, sequence, sequential, serial > order
ack, acknowledge, confirm
nack > release, reject, retry
eos > exactly once
atomic, transactional > transaction
outbox > half message, database transaction
tombstone > delete key
regex, regexp, wildcard, regular expression > pattern
broadcast, fan out, fanout, pub sub, pubsub > every message, all messages, consumer group
gzip, snappy, lz4, zstd > compression
serialize, encode, serde
deserialize, decode, parse
bulk, thousands, millions > batch, many
cdc, change data capture > debezium
backpressure, back pressure, flow control > pause, queue full
auto commit, autocommit > commit manually, commit offsets
evict, kick out > removed from group, unknown member, rebalance
tail > last
image, video, blob, attachment > large message
delivery report, delivery confirmation, fire and forget > acks
rpc, request reply, request response > wait result, reply
reuse, singleton, connection pool > one client, share
mirror, replicate > copy, mirrormaker
sink, connector, etl, elasticsearch, warehouse, jdbc > kafka connect, connector
ktable > table
isr, insync, in sync
rf > replication factor
replica, replicate
msk, confluent cloud, redpanda, aiven > from kafka
kraft > zookeeper
linger, batch.size > send many, linger
buffer.memory, max.block.ms > queue is full
enable.idempotence, max.in.flight > idempotent producer, sequence number
log.dirs, jbod > data folder
watermark > end offset
rebalance listener, rebalance callback, partitions revoked > assigned, revoked
ksql, ksqldb, kstream > stream processing
event sourcing, event store > forever, compaction

queue > tube, job
work queue, task queue, competing consumers > job, share group
task, background job > job
enqueue, add job, create job, submit, push job, dispatch > put job, put
processor > handler, worker
process, execute > handle, run
bull > bullmq
celery, sidekiq, resque > jobs, other languages
repeatable, repeat, recurring, periodic, cron, crontab, cronjob, scheduler, interval > schedule, cron
daily, nightly, hourly, weekly, monthly > cron, nightly, schedule
every day, every night, every hour, every minute, every second > cron, nightly, schedule
delay, later, defer, postpone, future
schedule > delay
timezone, tz, dst > time zone, daylight saving
backoff, back off
exponential > back off, double
attempt, retry, try again
last attempt, final attempt, all attempts, all retries, exhausted > giving up, buried
requeue, rerun, redrive, resend > retry, kick, try again
not retry, no retry, without retry, stop retrying, non retryable, unrecoverable, fatal > permanent error
not picking, not processing, not run, not executed, not triggered > stuck, stopped firing
not consuming, stops consuming, not receiving, not reading > receives no messages
pick up > take, reserve
reschedule > change delay, move
named job, job name, named processor > job type
kill > cancel, abort, timeout
startup > start
boot, autostart, daemon > systemd
reboot > restart
deploy, redeploy, rollout > deploy, restart, shutdown
horizontal, autoscale, scale out > more processes, more consumers, more workers
failed job > buried job
complete, finish, done, succeed
return value, return data, returnvalue, output > result
status, state
active > running, reserved
pending > waiting
lock, lease, visibility timeout > reservation, ttr
stuck, hang, stall, frozen, blocked, no progress
parent, child, dependency, dependent, depend, workflow, dag, pipeline, chain > flow, child
throttle, rate limit, ratelimit, limiter, per second, per minute > rate, quota, rate limit
parallel, parallelism, concurrent, simultaneous, multithreaded, multi threaded > concurrency, several once
lifo, prioritize, urgent, important > priority
tenant, multitenant, tenancy > customer, team
per > each
per user, per group, same user, per key, per customer > each customer, each user, each key, same key
moveToDelayed, DelayedError, RateLimitError, snooze > postpone, hold
extendLock, lockRenewTime, stalledInterval > renews reservation, ttr
ioredis, valkey, elasticache, upstash, dragonfly > redis
moveToFailed > permanent error, bury
sandbox, intensive > computation, heavy, worker thread
shutdown, stop, close
exit, quit > stop, end
sigterm, graceful > shutdown, stop
crash, die, kill, dead
exception, error > error, throw, fail

ui, gui, dashboard, web interface, bull board, kafdrop, akhq, admin panel > console
console producer, console consumer, kcat, kafkacat > command line
cli, command line, terminal, shell
rest api, rest proxy, curl > http
ssl, tls, encrypt, https
cert, keystore, truststore, pem > certificate
mutual tls > mtls, client certificate
auth, authenticate > login, sasl, password
credential, username, scram, jaas > password, sasl, user
acl, permission, right, authorize, access, privilege, rbac
allow, give > grant
restrict > grant, acl, limit
denied, refused, rejected, forbidden
sso, oidc > single sign, oauth
jwt, oauthbearer, bearer > token, oauth
secure, security
rotate, renew
k8s, kubernetes, helm
docker, container
lambda, vercel > serverless
golang > go
dotnet, net, csharp, rust, ruby, php, elixir > languages, other clients
spring, kotlin, jvm > java
nest > nestjs
javascript, typescript > nodejs, sdk
mac, osx > macos
postgres, postgresql, mysql, mongodb, oracle, db > database
otel > opentelemetry
mock, testcontainers, unit test, integration test > test, embedded broker
s3, bucket, object storage, minio
snapshot > backup
take backup, create backup > make backup
estimate, calculate > sizing
storage > disk
old client, older client, client version > compatibility, api versions
consecutive, contiguous > gaps
peek > view
rebalance leaders, leader imbalance, leader skew > preferred leader
restore, recover, undelete
accidentally > mistake, recover
corrupt, damaged
datacenter, data center, data centre, region, dc, geo > site, zone
az > availability zone
dr > disaster recovery
ha, high availability, fault tolerance, failover > cluster, replication, survive
down, outage, unavailable, unreachable, offline
zero downtime, without downtime, no downtime > rolling, without downtime, without pause
persist, persistent, durable, durability, fsync > durability, safe, flush
throughput, performance, speed, fast, faster, benchmark
messages per second, tps > throughput, performance
per poll, max.poll.records > maxMessages, max.poll.records
slow, latency > throughput, faster
benchmark, load test, stress test, perf > benchmark, measure
rollback, downgrade, revert, way back
inactive, inactivity, unused > idle
disappear, vanish, gone, missing > lost, deleted, expire
reconnect, disconnect, connection lost, lose connection > outage, down
optimize, improve > tune, more
ram, heap > memory
oom, out of memory > short of memory, memory
no space, out of space, out of disk, enospc, fill > disk full, full
cpu, core
hardware, capacity, specs > disk memory, memory cpu
requirement > need
bandwidth > quota, throttle, network
current offset > committed offset
connected clients > connections, busiest
directory, dir, folder
env > environment
host, hostname, ip > address, host
remote, external client, external access, outside > another machine, advertised
liveness, readiness, probe, healthcheck, healthy > health
jmx, exporter, observability > metrics, prometheus, monitoring
alert, alarm, notify, notification
checksum, crc > damaged, corrupt
arm, arm64, aarch64, graviton, apple silicon, x64 > platforms
practice, recommendation > checklist
prod > production
runbook, playbook, oncall, incident > troubleshooting
noisy, hog, overload, most traffic > floods, busiest, quota
dead broker, failed broker > replacing broker, broker lost
`

const phrasesOf = (list: string): string[] => list.split(',').map(phrase => wordsOf(phrase).join(' '))

/** For the terms of a phrase, those of the other phrases that it finds. */
export const synonyms = new Map<string, string[]>()
for (const line of table.trim().split(/\n+/)) {
  const [asked, found = asked] = line.split('>').map(phrasesOf) as [string[], string[]?]
  for (const phrase of asked) {
    synonyms.set(phrase, [...synonyms.get(phrase) ?? [], ...found.filter(other => other !== phrase)])
  }
}
