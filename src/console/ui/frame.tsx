/** The layout around every screen. It shows the navigation and the current user, and picks the screen by URL. */
import { Fragment, type VNode } from 'preact'
import { useLocation } from 'preact-iso/router'
import { useErrorBoundary, useLayoutEffect, useRef, useState } from 'preact/hooks'
import type { Me } from '../api/schemas/clients.ts'
import { nameOf } from '../api/schemas/endpoint.ts'
import { Badge, Button, Empty } from './components/basics.tsx'
import { Brand } from './components/brand.tsx'
import { announce, closeDialog, Overlays } from './components/dialog.tsx'
import { Icon } from './components/icon.tsx'
import { Failure, Loaded, Page } from './components/page.tsx'
import { ThemeButton } from './components/theme.tsx'
import { api, link } from './state/api.ts'
import { hasLogin, maySeeCluster, MeContext } from './state/me.ts'
import { usePolled } from './state/polling.ts'
import { Problem, send } from './state/request.ts'
import { distinct } from './screens/alerts.tsx'
import { sections } from './screens/sections.tsx'
import { root } from './text/root.ts'

export function Frame (): VNode {
  const path = useLocation().path.slice(root.length)
  const me = usePolled(api('GET /me'), { isBackground: true })
  const main = useRef<HTMLElement>(null)
  // Identify the screen without the tab at the end of its path, so that switching tabs keeps the scroll position.
  const screen = path.split('/').slice(0, 4).join('/')
  useLayoutEffect(() => {
    scrollTo(0, 0)
    main.current?.focus({ preventScroll: true })
    return closeDialog
  }, [screen])

  // Render no screen until `GET /me` succeeds, so that a browser that is not logged in sends only that request.
  if (me.data === undefined) {
    return <main class='login'>
      <Brand />
      <h1 class='unseen'>RingMQ</h1>
      <Loaded from={me}>{() => null}</Loaded>
    </main>
  }
  return <MeContext.Provider value={me.data}>
    <div class='frame'>
      <a class='skip' href='#screen'>Skip to the content</a>
      <Sidebar me={me.data} />
      <main id='screen' ref={main} tabIndex={-1}>
        <Screen key={screen} path={path} />
      </main>
    </div>
    <Overlays />
  </MeContext.Provider>
}

function Screen ({ path }: { path: string }): VNode {
  const [error] = useErrorBoundary(error => console.error(error))
  if (error !== undefined) {
    return <Page title='This screen failed'>
      <Failure problem={Problem.from(error)} />
      <p>Reload the page. The brokers may have been upgraded.</p>
    </Page>
  }
  const [name = '', first, second] = namesOf(path)
  return sections.find(section => section.path === name)?.screen(first, second) ??
    <Page title='Not found'>
      <Empty icon='search' title='The console has no such page'>
        Start from the <a href={link()}>overview</a>.
      </Empty>
    </Page>
}

function namesOf (path: string): string[] {
  const segments = path.split('/').slice(2)
  try {
    return segments.map(nameOf)
  } catch {
    return segments
  }
}

function Sidebar ({ me }: { me: Me }): VNode {
  const path = useLocation().path.slice(root.length)
  const [isOpen, setOpen] = useState(false)
  const alerts = usePolled(maySeeCluster(me) ? api('GET /alerts') : undefined, { isBackground: true })
  const firing = distinct(alerts.data?.firing ?? []).filter(alert => alert.silencedBy === null)
  const [current = ''] = namesOf(path)
  const logOut = (): Promise<void> =>
    send(api('POST /logout')).then(() => location.reload(), (error: Problem) => announce(error.message, 'bad'))
  return <aside class={`sidebar ${isOpen ? 'open' : ''}`} aria-label='Console'>
    <div class='top'>
      <Brand />
      <button
        type='button'
        class='button quiet'
        aria-label='Menu'
        aria-expanded={isOpen}
        onClick={() => setOpen(!isOpen)}>
        <Icon name={isOpen ? 'close' : 'menu'} />
      </button>
    </div>
    <nav aria-label='Main'>
      {sections.map(({ path, title, icon, heading }) =>
        <Fragment key={path}>
          {heading && <p>{heading}</p>}
          <a
            href={path === '' ? link() : link(path)}
            aria-current={path === current ? 'page' : undefined}
            onClick={() => setOpen(false)}>
            <Icon name={icon} />
            {title}
            {path === 'alerts' && firing.length > 0 &&
              <Badge tone={firing[0]!.severity === 'critical' ? 'bad' : 'warning'}>{firing.length}</Badge>}
          </a>
        </Fragment>
      )}
    </nav>
    <footer>
      <div>
        <span class='who' title={me.principal}>{hasLogin(me) ? me.principal.replace(/^User:/, '') : 'No login'}</span>
        <ThemeButton />
        {me.hasCookie && <Button kind='quiet' icon='logout' label='Log out' onClick={logOut} />}
      </div>
      <div>
        v{me.version}
        <a href={`${root}/api/v1/openapi.json`}>API</a>
        <a href={`${root}/ui/assets/licenses.txt`} target='_blank' rel='noreferrer'>Licences</a>
      </div>
    </footer>
  </aside>
}
