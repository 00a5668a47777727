/**
 * Checks for built-in types that hold across realms, which `instanceof` does not. Jest runs a test and this library in
 * a realm of their own, while errors of `node:fs` or the results of `structuredClone` belong to the main one.
 */
import { types } from 'node:util'

export const { isArrayBuffer, isDate, isMap, isPromise, isRegExp, isUint8Array } = types

const errorTags = ['[object Error]', '[object DOMException]']

export const isError = (value: unknown): value is Error =>
  value instanceof Error ||
  (typeof (value as Error | undefined)?.message === 'string' &&
    errorTags.includes(Object.prototype.toString.call(value)))

export const isErrorNamed = (value: unknown, name: string): boolean => isError(value) && value.name === name

/** Whether the value is an object without a class of its own, such as an object literal. */
export function isPlainObject (value: unknown): value is object {
  if (typeof value !== 'object' || value === null) return false
  const prototype = Object.getPrototypeOf(value)
  return prototype === null || Object.getPrototypeOf(prototype) === null
}
