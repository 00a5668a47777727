/**
 * The options that a job can have wherever it comes from: a put, a flow, a schedule or the defaults of a task. Their
 * checks, flags, HTTP parameters, form fields and copies all come from this table. Wire fields, stored columns and
 * public types stay explicit, and the compiler names those that lack a new option.
 *
 * The console's page imports this file, so it must not use Node.js.
 */

const dayMs = 86_400_000
export const keyBytesMax = 200

interface Declaration {
  /** The option's name for users. */
  readonly name: string
  /** Its name in a stored job and on the wire, where a duration is in milliseconds. */
  readonly field: string
  readonly kind: 'text' | 'duration'
  /** The bounds in bytes or milliseconds, both inclusive. A duration of 0 equals none. */
  readonly min: number
  readonly max: number
  /** Whether the value of a flow's root is the default for the flow's other jobs. */
  readonly isInherited: boolean
  /** The feature that a storage of the job library needs for the option. */
  readonly storage: string
  /** The broker's error message for a size out of bounds. */
  readonly problem: (size: number) => string
  /** The help of `jobs put`, that of `schedule set` unless it has the flag for messages too, and the HTTP API's. */
  readonly help: { readonly put: string, readonly schedule: string | undefined, readonly http: string }
  /** The console's form field. */
  readonly form: { readonly label: string, readonly placeholder: string, readonly hint: string }
}

export const jobFields = [
  {
    name: 'key',
    field: 'key',
    kind: 'text',
    min: 1,
    max: keyBytesMax,
    isInherited: false,
    storage: 'limits',
    problem: bytes => `a job's key has ${bytes} bytes; the limit is ${keyBytesMax}`,
    help: {
      put: 'fairness key, such as a tenant: workers are shared fairly among the keys of a tube',
      schedule: undefined,
      http: 'The tenant of the job. Workers are shared fairly among the keys of a tube.'
    },
    form: { label: 'Key', placeholder: 'None', hint: 'Such as a tenant.' }
  },
  {
    name: 'keep',
    field: 'keepMs',
    kind: 'duration',
    min: 0,
    max: 30 * dayMs,
    isInherited: false,
    storage: 'results',
    problem: ms => `a job cannot be kept for ${ms} ms; the limit is 30 days`,
    help: {
      put: 'keep the job with its result for this long after it is done, up to 30d',
      schedule: 'keep each job with its result for this long, up to 30d',
      http: 'the job is kept this long with its result'
    },
    form: { label: 'Keep the result for', placeholder: 'Not at all', hint: 'Such as 1h; at most 30d.' }
  },
  {
    name: 'keepFailed',
    field: 'keepFailedMs',
    kind: 'duration',
    min: 0,
    max: 365 * dayMs,
    isInherited: true,
    storage: 'control',
    problem: ms => `a failed job cannot be kept for ${ms} ms; the limit is 365 days`,
    help: {
      put: 'cancel the job once it has been buried for this long (default: never)',
      schedule: 'cancel a job once it has been buried for this long',
      http: 'the job is cancelled once it has been buried for this long'
    },
    form: { label: 'Cancel if failed for', placeholder: 'Never', hint: 'Such as 30d.' }
  }
] as const satisfies readonly Declaration[]

export type JobField = typeof jobFields[number]
export type OptionName = JobField['name']
export type FieldName = JobField['field']
export type FieldValue<F extends JobField> = F['kind'] extends 'text' ? string : number

/** The fields of a job, each with the value `Unset` if the job does not have it. */
export type FieldValues<Unset> = { readonly [F in JobField as F['field']]: FieldValue<F> | Unset }
export type JobFields = Partial<FieldValues<undefined>>

export const optionNames = jobFields.map(({ name }) => name)

/** Returns the longest duration of an option as users type it, such as `7d`. */
export const longestOf = ({ max }: { readonly max: number }): string => `${max / dayMs}d`

/** Builds the fields of a job. 0 and the empty text mean that the job does not have the field, as on the wire. */
export function fieldsFrom<Unset = undefined> (
  valueOf: (field: JobField) => string | number | undefined,
  unset?: Unset
): FieldValues<Unset> {
  const values: Record<string, unknown> = {}
  for (const one of jobFields) values[one.field] = valueOf(one) || unset
  return values as FieldValues<Unset>
}

/** Like {@link fieldsFrom}, for a user's options. A `keepFailed` of 0 becomes 1 ms, because none means for ever. */
export const givenFields = (valueOf: (field: JobField) => string | number | undefined): FieldValues<undefined> =>
  fieldsFrom(one => {
    const value = valueOf(one)
    return value === 0 && one.name === 'keepFailed' ? 1 : value
  })

/** Leaves out the fields that a job does not have. */
export const presentFields = (fields: JobFields): JobFields =>
  Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined))

/** Builds an object with a property for each option, under the name that users know. */
export const byOption = <T>(valueOf: (field: JobField) => T): Record<OptionName, T> =>
  Object.fromEntries(jobFields.map(one => [one.name, valueOf(one)])) as Record<OptionName, T>

/** Returns the options of a job as a user would type them. */
export const typedOptions = (
  job: Partial<FieldValues<null | undefined>>,
  formatDuration: (ms: number) => string | undefined
): Record<OptionName, string | undefined> => byOption(({ field }) => {
  const value = job[field] || undefined
  return typeof value === 'number' ? formatDuration(value) : value
})
