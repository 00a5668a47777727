/** Warns of variables that override the configuration file. Unlike flags, they may come unseen from an image. */
import { type BrokerConfig, type SettingName, settings } from './broker-settings.ts'
import { checkValues, type Given, quoted, type Setting, shownValue } from './setting.ts'

/** @param given  the values that prevail, of which `config` has the validated forms */
export function overriddenLines (
  inFile: ReadonlyMap<string, Given>,
  given: ReadonlyMap<string, Given>,
  config: BrokerConfig
): string[] {
  return [...inFile].flatMap(([name, line]) => {
    const { value, typed } = given.get(name)!
    if (typed?.startsWith('RINGMQ_') !== true) return []
    const setting: Setting = settings[name as SettingName]
    const wanted = checkValues({ [name]: setting }, inFile, [])[name]
    if (JSON.stringify(wanted) === JSON.stringify(config[name as SettingName])) return []
    const [ignored, used] = [line.value, value].map(one => quoted(shownValue(setting, one)))
    return [`${setting.key}: ${ignored} (from ${line.from}) is ignored, because the variable ${typed} sets ${used}`]
  })
}
