/** The three brokers that several pages for operators use. */
import { sectionsOf } from '../pages.ts'

const section = sectionsOf('docs/operations/cluster.md').find(({ heading }) => heading === 'A cluster to practise on')!
const [settings, brokers] = section.blocks

export const saveSettings = `cat > cluster.yaml <<'END'\n${settings!.code}END`
export const startCluster = `$ ${brokers!.code.trim().replaceAll('\n', ' ')}`
export const startThird = `$ ${brokers!.code.split('\n')[2]}`
