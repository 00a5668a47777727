/** The console's icons. Each is an SVG line drawing on a 24 by 24 grid. */
import type { VNode } from 'preact'

const circle = 'M12 3a9 9 0 1 0 0 18 9 9 0 0 0 0-18'
const paths = {
  overview: 'M4 4h7v9H4zM15 4h5v5h-5zM15 13h5v7h-5zM4 17h7v3H4z',
  brokers: 'M4 4h16v6H4zM4 14h16v6H4zM8 7h.01M8 17h.01',
  topics: 'M12 3l9 5-9 5-9-5zM3 12.5l9 5 9-5M3 16.5l9 5 9-5',
  groups:
    'M9 4a3.5 3.5 0 1 0 0 7 3.5 3.5 0 0 0 0-7M2.5 20a6.5 6 0 0 1 13 0M16 4.5a3.5 3.5 0 0 1 0 6M18.5 15a6 6 0 0 1 3 5',
  clock: `${circle}M12 7v5l3 2`,
  calendar: 'M4 5h16v16H4zM4 10h16M8 3v4M16 3v4',
  transactions: 'M4 8h15M15 4l4 4-4 4M20 16H5M9 12l-4 4 4 4',
  jobs: 'M3 8h18v12H3zM8 8V4h8v4M3 13h18',
  letter: 'M21 11V5H3v14h9M3 6l9 7 9-7M16 15l5 5M21 15l-5 5',
  connections: 'M9 3v5M15 3v5M6 8h12v4a6 6 0 0 1-12 0zM12 18v3',
  shield: 'M12 3l8 3v6c0 4.5-3.5 7.5-8 9-4.5-1.5-8-4.5-8-9V6zM9 12l2 2 4-4',
  bell: 'M6 10a6 6 0 0 1 12 0c0 5 2 7 2 7H4s2-2 2-7M10 21h4',
  search: 'M11 4a7 7 0 1 0 0 14 7 7 0 0 0 0-14M21 21l-5-5',
  plus: 'M12 5v14M5 12h14',
  close: 'M6 6l12 12M18 6L6 18',
  menu: 'M4 6h16M4 12h16M4 18h16',
  terminal: 'M5 7l5 5-5 5M13 18h6',
  copy: 'M9 9h11v11H9zM5 15H4V4h11v1',
  check: 'M5 12.5l4.5 4.5L19 7',
  good: `${circle}M8.5 12.5l2.5 2.5 4.5-5`,
  info: `${circle}M12 11v5M12 8h.01`,
  warning: 'M12 3.5L22 20H2zM12 10v4M12 17h.01',
  bad: `${circle}M12 7.5V13M12 16.5h.01`,
  lock: 'M5 11h14v10H5zM8 11V7a4 4 0 0 1 8 0v4',
  play: 'M7 4l13 8-13 8z',
  pause: 'M8 5v14M16 5v14',
  download: 'M12 4v11M7 10l5 5 5-5M4 20h16',
  redo: 'M4 12a8 8 0 1 0 3-6.2L4 9M4 4v5h5',
  trash: 'M4 7h16M9 7V4h6v3M6 7l1 13h10l1-13',
  theme: `${circle}M12 3v18M12 8l4-4M12 14l7.5-7M12 20l9-8.5`,
  logout: 'M10 4H4v16h6M15 8l4 4-4 4M9 12h10',
  up: 'M7 14l5-5 5 5',
  down: 'M7 10l5 5 5-5'
} as const

export type IconName = keyof typeof paths

export function Icon ({ name }: { name: IconName }): VNode {
  return <svg class='icon' viewBox='0 0 24 24' aria-hidden='true'>
    <path d={paths[name]} />
  </svg>
}
