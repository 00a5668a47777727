/** The files that a schema may import without a reference, because Confluent's registry has them built in. */
import { clone } from '@bufbuild/protobuf'
import * as wellKnown from '@bufbuild/protobuf/wkt'
import { descriptorOf } from './descriptor.ts'

/** Numbers the members consecutively. The comma in the type of a map separates none. */
const numbered = (members: string, first = 1): string =>
  members.split(/,(?! \w+>)/).map((member, index) => `${member} = ${first + index};`).join('')
const message = (name: string, fields: string): string => `message ${name} { ${numbered(fields)} }`
const enumeration = (name: string, values: string): string => `enum ${name} { ${numbered(values, 0)} }`
const date = 'int32 year, int32 month, int32 day'
const time = 'int32 hours, int32 minutes, int32 seconds, int32 nanos'

/** A file's folder is its package. */
const definitions = new Map(Object.entries({
  'confluent/meta':
    message('Meta', 'string doc, map<string, string> params, repeated string tags, repeated Rule rules') +
    message('Rule', 'string name, string doc, string expr, string sql'),
  'confluent/type/decimal': message('Decimal', 'bytes value, uint32 precision, int32 scale'),
  'confluent/type/variant': message('Variant', 'bytes metadata, bytes value'),
  // Confluent's Python client uses this path.
  'confluent/types/decimal': 'import public "confluent/type/decimal.proto";',
  'google/type/calendar_period': enumeration(
    'CalendarPeriod',
    'CALENDAR_PERIOD_UNSPECIFIED, DAY, WEEK, FORTNIGHT, MONTH, QUARTER, HALF, YEAR'
  ),
  'google/type/color': 'import "google/protobuf/wrappers.proto";' +
    message('Color', 'float red, float green, float blue, google.protobuf.FloatValue alpha'),
  'google/type/date': message('Date', date),
  'google/type/datetime': `import "google/protobuf/duration.proto";
    message DateTime {
      ${numbered(`${date}, ${time}`)}
      oneof time_offset { google.protobuf.Duration utc_offset = 8; TimeZone time_zone = 9; }
    }
    ${message('TimeZone', 'string id, string version')}`,
  'google/type/dayofweek': enumeration(
    'DayOfWeek',
    'DAY_OF_WEEK_UNSPECIFIED, MONDAY, TUESDAY, WEDNESDAY, THURSDAY, FRIDAY, SATURDAY, SUNDAY'
  ),
  'google/type/decimal': message('Decimal', 'string value'),
  'google/type/expr': message('Expr', 'string expression, string title, string description, string location'),
  'google/type/fraction': message('Fraction', 'int64 numerator, int64 denominator'),
  'google/type/interval': 'import "google/protobuf/timestamp.proto";' +
    message('Interval', 'google.protobuf.Timestamp start_time, google.protobuf.Timestamp end_time'),
  'google/type/latlng': message('LatLng', 'double latitude, double longitude'),
  'google/type/localized_text': message('LocalizedText', 'string text, string language_code'),
  'google/type/money': message('Money', 'string currency_code, int64 units, int32 nanos'),
  'google/type/month': enumeration(
    'Month',
    `MONTH_UNSPECIFIED, JANUARY, FEBRUARY, MARCH, APRIL, MAY, JUNE, JULY, AUGUST, SEPTEMBER, OCTOBER, NOVEMBER,
    DECEMBER`
  ),
  'google/type/phone_number': `message PhoneNumber {
    ${message('ShortCode', 'string region_code, string number')}
    oneof kind { string e164_number = 1; ShortCode short_code = 2; }
    string extension = 3;
  }`,
  'google/type/postal_address': message(
    'PostalAddress',
    `int32 revision, string region_code, string language_code, string postal_code, string sorting_code,
    string administrative_area, string locality, string sublocality, repeated string address_lines,
    repeated string recipients, string organization`
  ),
  'google/type/quaternion': message('Quaternion', 'double x, double y, double z, double w'),
  'google/type/timeofday': message('TimeOfDay', time)
}))

/** Returns a descriptor that the caller may change. */
export function builtInFile (path: string): wellKnown.FileDescriptorProto | undefined {
  const steps = path.replace(/\.proto$/, '').split('/')
  const text = definitions.get(steps.join('/'))
  if (text !== undefined) return descriptorOf(`syntax = "proto3"; package ${steps.slice(0, -1).join('.')}; ${text}`)
  const file = Reflect.get(wellKnown, `file_${steps.join('_')}`) as
    typeof wellKnown.file_google_protobuf_any |
    undefined
  return file && clone(wellKnown.FileDescriptorProtoSchema, file.proto)
}
