/** Lets a search read text as its author meant it. In JSON, Python writes "é" as `\u00e9`, and PHP "/" as `\/`. */

const jsonEscape = /\\(?:u[\da-fA-F]{4}|["\\/bfnrt])/g

/** Whether the test holds for the text as it stands, or once the escapes of JSON are replaced. */
export function holdsInAnySpelling (text: string, test: (text: string) => boolean): boolean {
  return test(text) || (text.includes('\\') && test(text.replace(jsonEscape, escape => JSON.parse(`"${escape}"`))))
}
