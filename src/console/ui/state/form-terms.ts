/** Rewrites an error of the API, which names the fields of a request, with the labels of the form on the screen. */

type Control = HTMLInputElement | HTMLSelectElement | HTMLTextAreaElement

export function inFormTerms (detail: string, status: number): string {
  const form = document.querySelector('dialog[open] form') ?? document
  const controls = [...form.querySelectorAll<Control>('.field [name], .check [name]')]
  const labelOf = (name: string): string | undefined =>
    controls.find(control => control.name === name)?.labels?.[0]?.textContent
  if (status !== 400) {
    return detail
      .replace(/(?<=^|; )\S+(?= has changed)/g, name => labelOf(name)?.replace(/.*/, '“$&”') ?? name)
      .replace(
        /, or use the option force( if it logs in without a password)/,
        (_advice, condition: string) => labelOf('force') ? `, or tick “Force it”${condition}` : ''
      )
  }
  const [, path, reason = detail] = /^(?:body|query|path)\.(\S+): (.*)$/s.exec(detail) ?? []
  // Only a bare name in camel case is surely a field. Any other word may be English, or the user's own text.
  const text = reason.replace(/(?<!\S)[a-z]+[A-Z]\w+(?![^\s,;])/g, name => labelOf(name)?.replace(/.*/, '“$&”') ?? name)
  if (path === undefined) return text
  // The most specific part of a path such as `messages.0.value.base64` that has a field, or else its last word.
  const names = path.split('.').filter(name => !/^\d+$/.test(name)).reverse()
  const label = names.map(labelOf).find(Boolean) ?? (controls.length === 1 ? labelOf(controls[0]!.name) : undefined)
  return `${label ?? names[0]!.replace(/[A-Z]/g, letter => ` ${letter.toLowerCase()}`)}: ${text}`
}
