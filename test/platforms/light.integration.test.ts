/** The targets of `npm run trial platforms` that are quick enough for every change. */
import t from 'tap'
import { testTargets } from './target.ts'

testTargets(t, ({ isLight }) => isLight)
