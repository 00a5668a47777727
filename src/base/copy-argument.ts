/** A call that uses an argument after an `await` takes a copy first, because its caller may reuse the object. */
import { isDate, isPlainObject } from './host/realms.ts'

/** No argument is nested more deeply, and the limit ends a cycle. */
const depthMax = 4

/** Copies dates, lists and objects of fields. Anything else, including an invalid argument, is returned as it is. */
export function copyArgument<T> (value: T, depth = depthMax): T {
  if (typeof value !== 'object' || value === null || depth === 0) return value
  if (Array.isArray(value)) return value.map(item => copyArgument(item, depth - 1)) as T
  if (isDate(value)) return new Date(value) as T
  if (hasMethods(value)) return value
  const fields = Object.entries(value).map(([name, field]) => [name, copyArgument(field, depth - 1)])
  return Object.setPrototypeOf(Object.fromEntries(fields), Object.getPrototypeOf(value))
}

/** Whether the object's class has methods or getters. They may need private state, which a copy would lack. */
export function hasMethods (value: object): boolean {
  if (isPlainObject(value)) return false
  const prototype = Object.getPrototypeOf(value)
  return Reflect.ownKeys(prototype).some(name => name !== 'constructor') || hasMethods(prototype)
}
