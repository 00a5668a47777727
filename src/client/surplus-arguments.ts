/**
 * JavaScript drops an argument for which a function has no parameter, so `deleteTopic(name, { dryRun: true })` would
 * delete the topic. The public calls refuse such an argument.
 */
import { types } from 'node:util'
import { isDate, isPlainObject } from '../base/host/realms.ts'
import { RingMQError } from './errors/error.ts'

/** These may be event listeners, which get the name of a signal. */
const listeners = ['close', 'stop']

/** Checks the argument after a call's last parameter. Numbers and lists pass, because `map` and `forEach` add them. */
function surplusProblem (call: string, surplus: unknown): RingMQError | undefined {
  const isOptions = isPlainObject(surplus) && Object.keys(surplus).length > 0
  const isValue = typeof surplus === 'string' || typeof surplus === 'boolean' || isDate(surplus)
  if (!isOptions && (!isValue || listeners.includes(call))) return undefined
  const what = isOptions ? Object.keys(surplus).join(', ') : 'its last argument'
  const remedy = /^send(?!Offsets)/.test(call)
    ? "put options inside each message, as in { topic, …, delay: '1h' }"
    : call === 'add'
    ? 'a job has no name, so put one into its value, as in task.add({ name, …data }, options)'
    : 'remove it'
  return new RingMQError('INVALID_ARGUMENT', `${call} takes no further argument, and would ignore ${what}; ${remedy}`)
}

/** Throws the error of {@link surplusProblem}, if there is one. */
export function refuseSurplus (call: string, surplus: unknown): void {
  const problem = surplus === undefined ? undefined : surplusProblem(call, surplus)
  if (problem !== undefined) throw problem
}

/**
 * Makes all methods of a class check {@link surplusProblem}.
 * @param withDefault  the methods whose last parameter has a default value, which their `length` does not count
 */
export function refuseSurplusArguments<T extends object> (
  { prototype }: { readonly prototype: T },
  withDefault: ReadonlyArray<keyof T> = []
): void {
  for (const [name, { value: method }] of Object.entries(Object.getOwnPropertyDescriptors(prototype))) {
    if (typeof method !== 'function' || name === 'constructor') continue
    const count = method.length + Number(withDefault.includes(name as keyof T))
    const rejects = types.isAsyncFunction(method) && !types.isGeneratorFunction(method)
    Reflect.set(prototype, name, function (this: T, ...args: unknown[]): unknown {
      const problem = args.length > count ? surplusProblem(name, args[count]) : undefined
      if (problem === undefined) return method.apply(this, args)
      if (rejects) return Promise.reject(problem)
      throw problem
    })
  }
}
