/** The one home of fast-check, with the settings that all property tests share. */
import fc from 'fast-check'
import { firstSeed } from './seeds.ts'

fc.configureGlobal({
  seed: firstSeed,
  // Without this, an array of at most 200 elements never has more than about ten.
  defaultSizeToMaxWhenMaxSpecified: true
})

export default fc
