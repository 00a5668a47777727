/** Generates the SDK reference in docs/reference/sdk from the public types and their comments, one page per topic. */
import { globSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import { type PublicType, PublicTypes } from './public-types.ts'
import { type Link, typeSection } from './type-markdown.ts'

export const folder = 'docs/reference/sdk'
/** The package's entry points and their source files. */
export const modules = {
  ringmq: 'src/index.ts',
  'ringmq/client': 'src/client/index.ts',
  'ringmq/jobs': 'src/jobs/index.ts'
} as const

interface Topic {
  readonly title: string
  readonly about: string
  /** The types that the page documents. Each is followed by the types that it mentions and that have no page yet. */
  readonly types: readonly string[]
}

const topics: Readonly<Record<string, Topic>> = {
  client: {
    title: 'Client',
    about: 'The client of a cluster, its options and its errors. [sdk.md](../../guides/sdk.md) is the guide.',
    types: ['RingMQ', 'RingMQOptions', 'RingMQError', 'CallOptions', 'Duration', 'Moment']
  },
  producers: {
    title: 'Producers',
    about:
      'They send messages: at once, in order, [later](../../guides/delayed-messages.md), or with a [transaction](../../guides/transactions.md) here or [elsewhere](../../guides/half-messages.md).',
    types: [
      'Producer',
      'ProducerOptions',
      'SendBatchError',
      'OrderedProducer',
      'OrderedProducerOptions',
      'DelayedProducer',
      'TransactionProducer',
      'TransactionOptions'
    ]
  },
  consumers: {
    title: 'Consumers',
    about:
      'They read messages, as members of a group or, as a reader, alone. [sdk.md](../../guides/sdk.md#consumers) is the guide, and [retries.md](../../guides/retries.md) the one for messages that fail.',
    types: [
      'Consumer',
      'ConsumerOptions',
      'TransactionalConsumer',
      'TransactionalConsumerOptions',
      'RetryingConsumer',
      'RetryingConsumerOptions',
      'GroupOptions',
      'DeadLetters',
      'DeadLettersOptions',
      'Reader',
      'ReaderOptions',
      'GroupConsumer',
      'DeserializerOptions'
    ]
  },
  admin: {
    title: 'Topics and groups',
    about: 'They are made, changed and shown by `client.admin()`.',
    types: ['Admin']
  },
  diagnostics: {
    title: 'Diagnostics',
    about:
      'The events that the SDK publishes with `node:diagnostics_channel`. [tracing.md](../../guides/tracing.md#diagnostics-channels) is the guide.',
    types: ['SendEvent', 'ProcessEvent', 'CommitEvent', 'FailureEvent', 'ConnectionEvent', 'RequestRetryEvent']
  },
  broker: {
    title: 'Embedded broker',
    about: 'A real broker inside a program or a test.',
    types: ['startBroker', 'BrokerOptions', 'BrokerHooks', 'Broker', 'ConfigError']
  },
  jobs: {
    title: 'Job library',
    about:
      "A job queue inside a program: `import { JobQueue } from 'ringmq/jobs'`. [job-library.md](../../guides/job-library.md) is the guide.",
    types: [
      'JobQueue',
      'JobQueueOptions',
      'Task',
      'MemoryStorage',
      'SQLiteStorage',
      'RedisStorage',
      'MySQLStorage',
      'BrokerStorage',
      'JobStorage'
    ]
  }
}

const note = '<!-- npm run docs:reference writes this page from the comments in src -->'

/** Returns the types that public signatures mention, but that no module exports. */
export function unexportedTypes (): string[] {
  const types = new PublicTypes(modules)
  try {
    return [...place(types).keys()].filter(name => !types.exports.has(name))
  } finally {
    types.close()
  }
}

/**
 * Returns the text of each page, keyed by its path.
 * @throws Error  if an export has no page, or a type or method has no comment
 */
export function referencePages (): Map<string, string> {
  const types = new PublicTypes(modules)
  try {
    const placed = place(types)
    const missing = [...types.exports.keys()].filter(name => !placed.has(name))
    if (missing.length > 0) {
      throw new Error(
        `${
          missing.join(', ')
        }: exported, but on no page of ${folder}; add them to a topic in scripts/reference/pages.ts`
      )
    }
    const bare = [...placed.values()].flatMap(({ type: { name, doc, calls } }) => [
      ...doc.text === '' ? [name] : [],
      ...calls.filter(call => call.doc.text === '' && call.title.startsWith(`${name}.`)).map(({ title }) => title)
    ])
    if (bare.length > 0) throw new Error(`${bare.join(', ')}: there is no comment that says what it does`)
    const pages = Object.entries(topics).map(([page, { title, about }]): [string, string] => {
      const link: Link = name =>
        placed.has(name)
          ? `${placed.get(name)!.page === page ? '' : `${placed.get(name)!.page}.md`}#${name.toLowerCase()}`
          : undefined
      const sections = [...placed.values()].filter(each => each.page === page).map(({ type }) =>
        typeSection(type, link)
      )
      return [`${folder}/${page}.md`, [`# ${title}`, note, about, ...sections].join('\n\n') + '\n']
    })
    return new Map([[`${folder}/README.md`, contents(placed, types.exports)], ...pages])
  } finally {
    types.close()
  }
}

type Placed = ReadonlyMap<string, { readonly page: string, readonly type: PublicType }>

function place (types: PublicTypes): Placed {
  const placed = new Map<string, { readonly page: string, readonly type: PublicType }>()
  const own = new Set(Object.values(topics).flatMap(topic => topic.types))
  const add = (name: string, page: string): void => {
    const type = types.describe(name)
    placed.set(name, { page, type })
    for (const mentioned of type.mentions) if (!placed.has(mentioned) && !own.has(mentioned)) add(mentioned, page)
  }
  for (const [page, topic] of Object.entries(topics)) for (const name of topic.types) add(name, page)
  return placed
}

function contents (placed: Placed, exports: ReadonlyMap<string, readonly string[]>): string {
  const names = [...placed.keys()].sort((a, b) => a.toLowerCase() < b.toLowerCase() ? -1 : 1)
  return [
    '# Reference of the SDK',
    note,
    'Every class, function, option and type that programs can use. The guides begin at [sdk.md](../../guides/sdk.md).',
    [
      '| page | content |',
      '|---|---|',
      ...Object.entries(topics).map(([page, { title, about }]) => `| [${title}](${page}.md) | ${about} |`)
    ].join('\n'),
    '## All names',
    [
      '| name | import from | page |',
      '|---|---|---|',
      ...names.map(name =>
        `| [\`${name}\`](${placed.get(name)!.page}.md#${name.toLowerCase()}) | ${
          (exports.get(name) ?? []).map(module => `\`${module}\``).join(', ')
        } | ${topics[placed.get(name)!.page]!.title} |`
      )
    ].join('\n')
  ].join('\n\n') + '\n'
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) {
  const pages = referencePages()
  mkdirSync(folder, { recursive: true })
  for (const path of globSync(`${folder}/*.md`)) if (!pages.has(path)) rmSync(path)
  for (const [path, text] of pages) writeFileSync(path, text)
  console.log(`${folder} has ${pages.size} pages`)
}
