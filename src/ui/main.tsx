/** The entry of the console's page. */
import { render, type VNode } from 'preact'
import { LocationProvider } from 'preact-iso/router'
import { guardText } from './components/text-guard.ts'
import { restoreTheme } from './components/theme.tsx'
import { watchDocument } from './state/polling.ts'
import { loginsOffered } from './state/request.ts'
import { useStore } from './state/store.ts'
import { Frame } from './frame.tsx'
import { Login } from './screens/login.tsx'
import { root } from './text/root.ts'

function Console (): VNode {
  const offered = useStore(loginsOffered)
  return <LocationProvider scope={`${root}/ui`}>
    {offered === undefined ? <Frame /> : <Login offered={offered} />}
  </LocationProvider>
}

// The icon's address is relative, and browsers would resolve it again for each screen.
document.querySelector<HTMLLinkElement>('link[rel=icon]')!.href = `${root}/ui/assets/icon.svg`
guardText()
restoreTheme()
watchDocument()
render(<Console />, document.getElementById('console')!)
