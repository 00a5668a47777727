/** The zone tables of brokers with different versions of the time zone database. */
import { utc, type ZoneTable } from '../../src/base/timing/zones.ts'

/** The zone that the tables disagree about. */
export const disputedZone = 'America/Vancouver'

/** @param hours  the zone's UTC offset, or undefined if the table lacks the zone */
export function zoneTableOf (hours: number | undefined): ZoneTable {
  const zone = hours === undefined ? undefined : () => hours * 3_600_000
  return name => name === disputedZone ? zone : utc
}
