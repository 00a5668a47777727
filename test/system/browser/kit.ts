/**
 * Chromium for tests of the console. A test fails on every error in the browser's console, every violation of the
 * content policy, every request to another origin, and every serious finding of axe-core in a state that it audits.
 */
import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import axe from 'axe-core'
import { type Browser, type BrowserContextOptions, chromium, type Locator, type Page } from 'playwright-core'
import { useCurrentBuild } from '../../../scripts/build/current.mjs'

/** A test or a benchmark, which closes what was opened for it. */
export interface Owner {
  teardown(close: () => Promise<void>): void
}

/** The variable CHROMIUM names the program if it is not on the PATH. */
const executablePath = process.env.CHROMIUM ??
  (process.env.PATH ?? '').split(delimiter).flatMap(folder =>
    ['chromium', 'chromium-browser'].map(name => join(folder, name))
  ).find(existsSync)

/** The options of a test that needs the browser. */
export const needsChromium = { skip: executablePath === undefined && 'chromium is not installed' }

export const desktop = { viewport: { width: 1360, height: 860 } } as const satisfies BrowserContextOptions
export const phone = {
  viewport: { width: 390, height: 844 },
  isMobile: true,
  hasTouch: true
} as const satisfies BrowserContextOptions

/** Only what hangs takes this long. */
const waitMsMax = 90_000

/** Bundles the page from its current sources, and starts a browser that ends with the test. */
export async function openBrowser (t: Owner): Promise<Browser> {
  useCurrentBuild()
  return await launchBrowser(t)
}

export async function launchBrowser (t: Owner): Promise<Browser> {
  const browser = await chromium.launch({
    executablePath,
    args: [
      '--disable-background-networking',
      '--disable-component-update',
      '--disable-sync',
      '--disable-quic',
      '--no-first-run',
      '--disable-gpu'
    ]
  })
  t.teardown(async () => await browser.close())
  return browser
}

/** A tab with its own cookies, on one broker's console. */
export class Tab {
  readonly page: Page
  /** What went wrong so far. The test fails if anything is left here at its end. */
  readonly problems: string[] = []
  /** The page learns from a 401 that it must show the login form. */
  readonly #expected = [/status of 401 .*\/api\/v1\/me$/]

  private constructor (page: Page) {
    this.page = page
  }

  /** @param origin  such as `https://127.0.0.1:9092`; the browser accepts a certificate of the test's CA */
  static async open (t: Owner, browser: Browser, origin: string, options: BrowserContextOptions = {}): Promise<Tab> {
    const context = await browser.newContext({
      ...desktop,
      baseURL: origin,
      ignoreHTTPSErrors: true,
      reducedMotion: 'reduce',
      ...options
    })
    context.setDefaultTimeout(waitMsMax)
    const tab = new Tab(await context.newPage())
    const { page } = tab
    await page.addInitScript(
      "addEventListener('securitypolicyviolation', event => console.error('CSP', event.violatedDirective))"
    )
    page.on(
      'console',
      message => message.type() === 'error' && tab.#report(`${message.text()} ${message.location().url}`)
    )
    page.on('pageerror', error => tab.#report(error.stack ?? error.message))
    page.on(
      'request',
      request => request.url().startsWith(`${origin}/`) || tab.#report(`a request to ${request.url()}`)
    )
    t.teardown(async () => {
      await context.close()
      if (tab.problems.length > 0) throw new Error(`the browser found problems:\n${tab.problems.join('\n')}`)
    })
    return tab
  }

  /** Chromium logs every response from 400 up as an error. This allows those that the test causes on purpose. */
  expectError (pattern: RegExp): void {
    this.#expected.push(pattern)
  }

  async logIn (user: string, password: string, at = '/ui'): Promise<void> {
    const { page } = this
    await page.goto(at)
    await page.getByLabel('User', { exact: true }).fill(user)
    await page.getByLabel('Password', { exact: true }).fill(password)
    await page.getByRole('button', { name: 'Log in' }).click()
    await this.loaded()
  }

  /** Loads an address, such as `/ui/topics`, and waits for its data. */
  async visit (path: string): Promise<void> {
    await this.page.goto(path)
    await this.loaded()
  }

  /** Waits until a screen is shown and nothing in it is loading or searching. */
  async loaded (): Promise<void> {
    await this.page.locator('.frame main:not(:has([role=progressbar], [aria-busy=true])) h1').waitFor()
  }

  /** Finds the links and buttons with exactly this name. */
  control (name: string | RegExp, within: Page | Locator = this.page): Locator {
    return within.getByRole('link', { name, exact: true }).or(within.getByRole('button', { name, exact: true }))
  }

  /** Clicks an entry of the main navigation, and then these links and buttons, one after the other. */
  async go (section: string, ...names: ReadonlyArray<string | RegExp>): Promise<void> {
    await this.control(section, this.page.getByRole('navigation', { name: 'Main' })).click()
    for (const name of names) await this.control(name, this.page.getByRole('main')).click()
  }

  /** The dialog of the action that is open. */
  get action (): Locator {
    return this.page.locator('dialog:has(form)')
  }

  /** Types into the fields of the open action, which are given by their labels. */
  async fill (fields: Readonly<Record<string, string>>): Promise<void> {
    for (const [label, text] of Object.entries(fields)) await this.action.getByLabel(label, { exact: true }).fill(text)
  }

  /** Loads an address, clicks these links and buttons, and waits until the action that opens has its preview. */
  async open (path: string, ...names: ReadonlyArray<string | RegExp>): Promise<void> {
    await this.visit(path)
    for (const name of names) await this.control(name, this.page.getByRole('main')).last().click()
    await this.previewed()
  }

  /** Waits until the open action shows the preview of what its form holds now. */
  async previewed (): Promise<void> {
    await this.action.locator('form:not(:has([role=progressbar]))').waitFor()
  }

  /** Audits the open action, and confirms it. */
  async submit (name: string): Promise<void> {
    await this.control(name, this.action).and(this.page.locator(':enabled')).waitFor()
    await this.audit()
    await this.confirm(name)
  }

  /** Submits the open action and waits until it has succeeded. @throws with the failure that it shows */
  async confirm (name: string): Promise<void> {
    const failure = await this.#send(name)
    if (failure !== undefined) throw new Error(failure)
  }

  /** Submits the open action, which must say that something has changed. Returns the dialog's new text. */
  async confirmChanged (name: string): Promise<string> {
    const failure = await this.#send(name)
    if (!failure?.includes('has changed meanwhile')) {
      throw new Error(`it did not ask again: ${failure ?? 'it succeeded'}`)
    }
    await this.previewed()
    return await this.action.innerText()
  }

  async #send (name: string): Promise<string | undefined> {
    await this.control(name, this.action).click()
    const failure = this.action.locator('footer [role=alert]')
    await failure.or(this.page.locator('body:not(:has(dialog form))')).waitFor()
    return await failure.isVisible() ? await failure.innerText() : undefined
  }

  /** Runs axe-core on what is shown now. */
  async audit (): Promise<void> {
    const { page } = this
    // The debugging protocol evaluates code outside the page's content policy.
    if (await page.evaluate('window.axe === undefined')) await page.evaluate(`${axe.source};0`)
    const { violations } = await page.evaluate<axe.AxeResults>(
      "axe.run({ preload: false, resultTypes: ['violations'] })"
    )
    for (const { id, impact, help, nodes } of violations) {
      if (impact !== 'serious' && impact !== 'critical') continue
      this.problems.push(`axe ${id} at ${page.url()}: ${help}: ${nodes.slice(0, 3).map(node => node.html).join(' ')}`)
    }
  }

  #report (problem: string): void {
    if (!this.#expected.some(pattern => pattern.test(problem))) this.problems.push(problem)
  }
}
