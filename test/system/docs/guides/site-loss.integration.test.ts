/** Loses one of three sites and then the whole cluster, and checks which messages, offsets and jobs remain. */
import t from 'tap'
import { followGuide, needs, noJobsPort, ownBrokers } from './follow.ts'
import { saveSettings } from './practice-cluster.ts'

t.test('the loss of a site', needs('jq'), async t => {
  await followGuide(t, 'docs/operations/site-loss.md', {
    ...ownBrokers,
    // The timeout shortens the wait for a replaced broker.
    before:
      `${noJobsPort}; export RINGMQ_THREADS=1\n${saveSettings}\necho 'broker_session_timeout: 3s' >> cluster.yaml`,
    repeat: /cluster status|topic create/,
    given: {
      'When one of three sites is down': `
        $ ringmq consume orders --group shipping
        lamp
        $ ringmq jobs put emails early
        …
        $ ringmq cluster status
        …
        1 partition: 0 without a leader, 0 under-replicated, 0 moving
        … of internal topics: 0 without a leader, 0 under-replicated, 0 moving…
        …`,
      // The schedule ends first, so that no backup has the later work, however long that takes.
      // The job and the group's offset have survived the first loss, and one broker of three accepts no write.
      'Fail over to the second site': `
        $ kill %?offsite
        …
        $ ringmq produce orders chair && ringmq jobs put emails late
        …
        $ ringmq consume orders --group shipping
        desk
        chair
        $ ringmq jobs reserve emails
        early
        $ kill -9 %?site-b %?site-c
        …
        $ ringmq produce orders shelf --timeout 2s # fails
        …
        $ kill -9 %?site-d
        …`
    },
    outcomes: {
      'When one of three sites is down': `
        $ ringmq cluster status
        …
        1 partition: 0 without a leader, 0 under-replicated, 0 moving
        …`,
      'Fail over to the second site': `
        $ ringmq consume orders --group shipping
        desk
        $ ringmq jobs reserve emails
        early
        $ ringmq jobs put emails new > /dev/null && ringmq jobs reserve emails
        new`
    }
  })
})
