/** The light targets of `npm run trial platforms`, but for the one that every change runs. */
import t from 'tap'
import { everyChangeTarget, testTargets } from './target.ts'

testTargets(t, ({ isLight }, name) => isLight && name !== everyChangeTarget)
