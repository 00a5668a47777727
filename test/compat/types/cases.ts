/**
 * Small changes of each kind. A case is a declaration file in which `«OLD→NEW»` marks the change, and what the comparison
 * must report. A case without a report is an allowed change.
 */
export const cases: Readonly<Record<string, readonly [declarations: string, ...reports: string[]]>> = {
  'a wider member': ['export interface A { a: string«→ | RegExp» }', 'A.a: has gained RegExp'],
  'a narrower member': ['export interface A { a: string« | null→» }', 'A.a: has lost null'],
  'a literal for a primitive': ['export interface A { a: «number→1» }', 'A.a: was number, and is 1'],
  'a member that becomes any': ['export interface A { a: «string→any» }', 'A.a: was string, and is any'],
  'any that becomes unknown': ['export interface A { a: «any→unknown» }', 'A.a: was any, and is unknown'],
  'an unresolved name': ['export interface A { a: Missing }', 'A.a: cannot be resolved'],
  'a lost optional member': ['export interface A { a: 1, «b?: 1→» }', 'A.b: is gone'],
  'a member that becomes optional': ['export interface A { a«→?»: 1 }', 'A.a: has become optional'],
  'a member that becomes required': ['export interface A { a«?→»: 1 }', 'A.a: has become required'],
  'a member that becomes readonly': ['export interface A { «→readonly» a: 1 }', 'A.a: has become readonly'],
  'a type that becomes Readonly': ['export type A = «{ a: 1 }→Readonly<{ a: 1 }>»', 'A.a: has become readonly'],
  'a new required member': ['export interface A { a: 1, «→b(): void» }', 'A.b: is new and required'],
  'a new optional member': ['export interface A { a: 1, «→b?: 1, c?(): void» }'],
  'a nested member': [
    'interface B { b: Array<Promise<{ c: 1«→ | 2» }>> }; export interface A { a?: B }',
    'A.a.b[].c: has gained 2'
  ],
  'an inherited member': ['interface B { b: 1«→ | 2» }; export interface A extends B {}', 'A.b: has gained 2'],
  'a member of an intersection': ['export type A = { a: 1 } & { b: «1→2» }', 'A.b: was 1, and is 2'],
  'a member that Omit keeps': ["export type A = Omit<{ a: «1→2», b: «1→2» }, 'b'>", 'A.a: was 1, and is 2'],
  'a member whose key is a symbol': [
    'export interface A { [Symbol.iterator](): Iterator<«1→2»> }',
    'A.[iterator](): was 1, and is 2'
  ],
  'a recursive type': ['interface B { next?: B, b: «1→2» }; export interface A { a: B }', 'A.a.b: was 1, and is 2'],
  'an export inside another': [
    'export interface B { b: «1→2» }; export interface A { a: B }',
    'B.b: was 1, and is 2'
  ],
  'an index signature': ['export type A = Record<string, 1«→ | 2»>', 'A[string]: has gained 2'],
  'an array that becomes readonly': ['export interface A { a: «→readonly» 1[] }', 'A.a: was 1[], and is readonly 1[]'],
  'another name for an array': ['export type A = Array<{ a: 1, b: «1→2» }>', 'A[].b: was 1, and is 2'],
  'a longer tuple': ['export interface A { a: [1«→, 2?»] }', 'A.a: was [1], and is [1, (2 | undefined)?]'],
  'another built-in type': ['export interface A { a: «Date→RegExp» }', 'A.a: was Date, and is RegExp'],
  // eslint-disable-next-line no-template-curly-in-string -- these are declarations
  'a template': ['export interface A { a: `${number}«s→m»` }', 'A.a: was `${number}s`, and is `${number}m`'],
  'the same members in another notation': [
    'interface B { b: 1 }; export «type A = { a: 1 | 2 } & B→interface A extends B { a: 2 | 1 }»'
  ],

  'a new alternative': ["export type A = { kind: 'a' }«→ | { kind: 'b' }»", 'A: has gained { kind: "b"; }'],
  'a member of one alternative': [
    "export type A = { kind: 'a', a: 1 } | { kind: 'b', b: 1«→ | 2» }",
    'A.b: has gained 2'
  ],
  'a new name in an open union': ["export type A = 'a' | «→'b' |» (string & {})"],

  'a lost export': ['«export→» interface A {}', 'A: is no longer exported by entry'],
  'a class that is only a type': [
    'declare class A {}; export «→type» { A }',
    'A: is no longer exported by entry'
  ],
  'a new export': ['export interface A {}; «→export interface B { b: 1 }»'],
  'a constant': ['export const a: { b: «1→2», «→c: 3» }', 'a.b: was 1, and is 2'],

  'a wider result': ['export function a(): Promise<1«→ | null»>', 'a(): has gained null'],
  'a narrower result': ['export function a(): 1« | null→»', 'a(): has lost null'],
  'a type guard': ['export function a(b: unknown): b is «1→2»', 'a(): was 1, and is 2'],
  'a call that accepts less': ['export function a(b: { c: 1« | 2→» }): void', 'a(b).c: has lost 2'],
  'a call that demands more': [
    'export function a(b«?→»: 1, «→c: 1»): void',
    'a(b): has become required',
    'a(c): is new and required'
  ],
  'a call that accepts more': [
    'export function a(b: «1→number», c«→?»: «→readonly» { d«→?»: 1«→ | 2» }[], «→e?: 1»): void'
  ],
  'a call that accepts a wider type under a new name': [
    `export interface A { a: 1 }; «→export interface Wide { a: 1 | 2 }»
     export class B { constructor(a: «A→Wide»); b(a: «A→A | Wide»): void }`
  ],
  'a call that accepts a wider type under its old name': [
    'export interface A { a: 1«→ | 2» }; export function b(a: A): void',
    'A.a: has gained 2'
  ],
  'a new overload': ['export function a(b: 1): 1; «→export function a(b: 2): 2»', 'a: has a new signature'],
  'a method that becomes generic': ['export class A { a«→<T = 1>»(): «1→T» }', 'A.a(): was 1, and is unknown'],
  'a new type parameter whose constraint has the old type': [
    "export class A { a«→<T extends { b: 1 | 2 } = { b: 1 }>»(): «1 | 2→T['b']» }"
  ],
  'a lost overload': ['export function a(b: 1): 1; «export function a(b: 2): 1→»', 'a(b): was 2, and is 1'],

  'a callback that gets more': ['export function a(b: (c: 1«→ | 2») => void): void', 'a(b)(c): has gained 2'],
  'a callback that gets less': ['export type A = (b: 1« | 2→») => void', 'A(b): has lost 2'],
  'a callback that may return more': ['export type A = () => 1«→ | 2»', 'A(): has gained 2'],
  'a context that gains a required member': [
    'export interface A { a: 1, «→b: 1» }; export class B { constructor(options: { c?: (d: A) => void }) }',
    'A.b: is new and required'
  ],
  "a constructor's callback that gets a wider context under a new name": [
    `export interface A { a: 1 }; «→export interface Wide extends A { b: 1 }»
     export class B<T«→, F extends { c: A } = never»> { constructor(options: (value: T, context: «A→Wide | F['c']») => void) }`,
    'B.constructor(options)(context).b: is new and required'
  ],
  'a callback with another this': ['export type A = («→this: Date») => void', 'A(this): was void, and is Date'],
  'a method that accepts less': ['export interface A { a(b: 1« | 2→»): void }', 'A.a(b): has lost 2'],
  "the library's method that accepts more": ['export interface A { a(b: 1«→ | 2»): void }; export function c(): A'],
  "a program's method that must accept more": [
    'export interface A { a(b: 1«→ | 2»): void }; export class C { constructor(options: { a: A }) }',
    'A.a(b): has gained 2'
  ],

  'a class with private members': [
    'export class A { #private; private «a→b»; c(): A; «→d(): void; readonly e: 1; static f(): void» }'
  ],
  'an interface that extends such a class': ['export class A { #private; «→b(): void» }; export interface C extends A { d: 1 }'],
  'a member of a class': ['export class A { #private; get a(): 1«→ | 2» }', 'A.a: has gained 2'],
  'a static member': ['export class A { «static a(): void→» }', 'A.a: is gone'],
  'a member that becomes private': ['export class A { «→private» a: 1 }', 'A.a: is gone'],
  'a member that becomes protected': ['export class A { «→protected» a: 1 }', 'A.a: has become protected'],
  'a lost setter': ['export class A { get a(): 1; «set a(b: 1)→» }', 'A.a: has become readonly'],
  'a new abstract method': ['export abstract class A { «→abstract a(): void» }', 'A.a: is new and required'],
  'a constructor': ['export class A { constructor(a: 1« | 2→») }', 'A.constructor(a): has lost 2'],
  'a constructor that becomes private': [
    'export class A { «→private» constructor() }',
    'A.constructor: cannot be called'
  ],
  'an interface that becomes a class': [
    'export «interface A {→class A { #private;» a: 1 }',
    'A.#private: is new and required'
  ],
  'internal members': ['export class A {\n/** @internal */\nconstructor(a: «1→2»)\n/** @internal */\nb: «1→2» }'],

  'a renamed type parameter': ['export interface A<«T→U»> { a: «T→U» }'],
  'swapped type parameters': ['export interface A<T, U> { a: «T→U» }', 'A.a: was T, and is U'],
  'a type argument': ['export interface B<T> { b: T }; export interface A { a: B<«1→2»> }', 'A.a: was 1, and is 2'],
  'a new constraint': ['export function a<T«→ extends string»>(b: T): T', 'a<T>: was unknown, and is string'],
  'another default': ['export interface A<T = «1→2»> { a: T }', 'A<T>: was 1, and is 2'],
  'a lost default': ['export interface A<T« = 1→»> { a: T }', 'A<T>: has lost its default'],
  'a new type parameter': ['export interface A«→<T>» { a: 1 }', 'A<T>: is new and required'],
  'a new type parameter with a default': ['export interface A«→<T = 1>» { a: «1→T» }; export function b(): A'],
  'a conditional type': ['export type A<T> = T extends Array<infer U> ? U : «1→2»', 'A: was 1, and is 2'],
  'a mapped type': ['export type A<T> = { [K in keyof T]: T[K]«→ | null» }', 'A: has gained null'],
  'the keys of a mapped type': ["export type A<T> = Omit<T, «'a'→'b'»>", 'A: was "a", and is "b"']
}
