/** The release that trials upgrade from and compare with. */
export { openRelease, withoutRelease } from '../compat/0.7.0/release.ts'
