/** The release that trials upgrade from and compare with. */
export { openRelease, withoutRelease } from '../compat/0.5.0/release.ts'
