import neostandard, { plugins } from 'neostandard'

const fakeable = 'A test may have faked this: use src/base/host/real-timers.ts or program-time.ts.'
const timers = ['Timeout', 'Interval', 'Immediate'].flatMap(kind => [`set${kind}`, `clear${kind}`])
const builtIns =
  '(Aggregate|Range|Reference|Syntax|Type)?Error|DOMException|.*Array(Buffer)?|Date|Promise|Map|Set|RegExp|Object'
const expectsError = 'CallExpression[callee.property.name=/^(throws|rejects)$/]'
/** A string in the place of the error is taken as the assertion's title. */
const anyError = [
  '[arguments.length<2]',
  '[arguments.1.type=Literal]:not([arguments.1.regex])',
  '[arguments.1.type=/^(TemplateLiteral|BinaryExpression)$/]',
  '[arguments.1.callee.name=String]',
  '[arguments.1.callee.property.name=/^(stringify|join|toString)$/]',
  '[arguments.1.properties.length=0]',
  '[arguments.1.name=/^(Error|undefined)$/]'
]

export default [
  // dprint decides the layout.
  ...neostandard({
    ts: true,
    noStyle: true,
    ignores: ['**/dist', 'data', 'node_modules', '.tap', '.peers', 'bench/out']
  }),
  // An `as const` object and a type of the same name stand in for an enum.
  { rules: { 'no-console': 'off', '@typescript-eslint/no-redeclare': 'off' } },
  {
    // An import of types alone must vanish when types are stripped: `import { type X }` would still load the module,
    // and with it, in every thread, whatever that one imports.
    files: ['**/*.{ts,tsx}'],
    plugins: { '@typescript-eslint': plugins['typescript-eslint'].plugin },
    rules: { '@typescript-eslint/no-import-type-side-effects': 'error' }
  },
  {
    // This code can run in a user's process, for example under Jest.
    files: ['src/**/*.ts'],
    ignores: ['src/cli/**', 'src/console/{*,api/**,ui/**}', 'src/base/host/**'],
    rules: {
      'no-restricted-globals': [
        'error',
        ...[...timers, 'queueMicrotask'].map(name => ({ name, message: fakeable })),
        { name: 'performance', message: 'A test may have faked this: import it from node:perf_hooks.' }
      ],
      'no-restricted-imports': ['error', { patterns: [{ regex: '^node:timers', message: fakeable }] }],
      'no-restricted-properties': [
        'error',
        { object: 'process', property: 'nextTick', message: fakeable },
        { object: 'process', property: 'hrtime', message: fakeable },
        { object: 'AbortSignal', property: 'timeout', message: fakeable }
      ],
      'no-restricted-syntax': ['error', {
        selector: `BinaryExpression[operator=/^(instanceof|===|!==)$/][right.name=/^(${builtIns})$/]`,
        message: 'This fails for a value of another realm: use src/base/host/realms.ts.'
      }]
    }
  },
  {
    files: ['test/**/*.{ts,js,mjs,cjs}'],
    rules: {
      'no-restricted-syntax': ['error', {
        selector: `${expectsError}:matches(${anyError.join(', ')})`,
        message: 'This accepts any error: name the expected one by its code, its class or a pattern for its message.'
      }]
    }
  }
]
