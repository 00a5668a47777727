/** Hints for the error message when a caller uses an option's name from BullMQ, the command line or another call. */

const hints: ReadonlyArray<readonly [names: string, hint: string]> = [
  ['jobId', 'to give a job a name of your own, use idempotencyKey'],
  ['tube queueName', 'the library calls a tube a topic'],
  ['attempts', 'a Task takes retries, which is one less, and with brokers a put does too'],
  ['maxRetries', 'a Task takes retries'],
  ['retry', 'a Task takes retries and backOff'],
  ['backoff retryDelay initialDelay settings', 'a Task takes backOff'],
  ['removeOnComplete', 'a completed job is removed unless it was put with keep'],
  ['removeOnFail', 'keepFailed says how long a buried job stays, and keepFailed: 0 removes it at once'],
  ['debounce', 'debounceId with a delay keeps the last put'],
  ['deduplication', 'idempotencyKey keeps the first put, and debounceId the last'],
  ['lifo', 'a job with a lower priority number goes first'],
  ['repeat', 'setSchedule puts a job repeatedly'],
  ['parent', 'putFlow puts a job together with its children'],
  ['group', 'the option key shares the workers fairly among tenants'],
  ['opts', "a job's options stand beside its value"],
  ['failParentOnFailure', "a buried child fails its flow unless the root has onChildFailure: 'run'"],
  [
    'ignoreDependencyOnFailure removeDependencyOnFailure continueParentOnFailure',
    "give the flow's root onChildFailure: 'run'"
  ],
  ['connection', 'pass client.jobs() or new JobQueue({ storage }) to the Task'],
  ['autorun', 'a Task runs once you call start()'],
  ['processor', 'a Task takes a handler'],
  ['lockDuration lockRenewTime stalledInterval', 'a job is put with a ttr, which its Task renews'],
  ['maxStalledCount', 'a Task takes crashRetries'],
  ['transaction', 'it belongs to the call that puts, as in putBatch(jobs, { transaction })'],
  ['overlap window missed timeZone', "it belongs in a schedule's timing, beside every or cron"],
  ['limiter max duration', 'setLimits takes rate and per']
]

export const advice: ReadonlyMap<string, string> = new Map([
  ...hints.flatMap(([names, hint]) => names.split(' ').map(name => [name, hint] as const)),
  ...['rate', 'per', 'burst', 'keyRate', 'keyPer', 'keyBurst', 'keyConcurrency'].map(name =>
    [name, `it limits all workers of a tube, so write queue.setLimits(topic, { ${name}: … })`] as const
  )
])
