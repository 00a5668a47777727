/**
 * Reads the metrics history of the broker that receives the request. A time series needs the right Describe on its
 * topic, group or tube, or on the cluster. Without a `key`, the response has all series that the client may see.
 */
import { defineApi } from '../api.ts'
import { responseHead } from '../common-fields.ts'
import { array, byteString, int32, int64, string } from '../schema.ts'

export const describeHistory = defineApi({
  key: 10050,
  name: 'describeHistory',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    /** The period that the samples cover: `now`, `hour` or `day`. */
    range: string(),
    /** The names of the series, such as `topic.bytesIn`. Unknown names are ignored. */
    names: array(string()),
    /** The topic, group or tube, or null for all. It does not apply to the series of brokers and threads. */
    key: string().nullable()
  },
  response: {
    ...responseHead,
    /** The time of each series' last value, in milliseconds since 1970, and the time between two values. */
    lastMs: int64().or(-1),
    stepMs: int32().or(0),
    /** The values are little-endian 32-bit floats, oldest first. NaN means that there is no sample. */
    series: array({ name: string(), key: string(), values: byteString() }).or([]),
    /** The number of series that are missing because of `monitor.series`, `metrics.topics` or `metrics.tubes`. */
    omitted: int32().or(0),
    /** For the range `now`, the scopes (`group`, `tube`) whose series the broker could not all read in time. */
    unread: array(string()).or([]).tagged(0)
  }
})
