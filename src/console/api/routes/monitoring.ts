/** The routes for history, alerts, silences and webhooks. */
import { seriesKinds } from '../../../protocol/domain/series.ts'
import { countCovered, MonitorAdmin } from '../../../client/admin/monitor-admin.ts'
import { route } from '../route.ts'
import { createSilence, deleteSilence, getHistory, listAlerts, testWebhooks } from '../schemas/monitoring.ts'

export const monitoringRoutes = [
  route(getHistory, async ({ cluster }, { query: { series: names, ...query } }) => {
    const { series, ...history } = await new MonitorAdmin(cluster).history({ names, ...query })
    return {
      ...history,
      series: series.map(({ values, ...one }) => {
        const { unit, help } = seriesKinds[one.name]
        return { ...one, unit, description: help, values }
      })
    }
  }),
  route(listAlerts, async ({ cluster }) => {
    const alerts = await new MonitorAdmin(cluster).alerts()
    return { ...alerts, silences: alerts.silences.map(one => ({ ...one, firing: countCovered(one, alerts.firing) })) }
  }),
  route(createSilence, async ({ cluster }, { body: { duration, ...matching } }) => {
    const admin = new MonitorAdmin(cluster)
    const created = await admin.silence({ durationMs: duration, ...matching })
    return { ...created, firing: await admin.countSilenced(created) }
  }),
  route(deleteSilence, async ({ cluster }, { params }) => await new MonitorAdmin(cluster).unsilence(params.id)),
  route(testWebhooks, async ({ cluster }, { body }) => await new MonitorAdmin(cluster).testWebhooks(body.name))
]
