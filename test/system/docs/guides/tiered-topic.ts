/** Lets a page's own topic have archived history, which costs hardly any further commands. */

/** With these flags, each message leaves the disks after a second. */
export const tiered = '--set remote.storage.enable=true --set local.retention.ms=1s --set local.retention.bytes=1'
/** With these, later messages stay on the disks, and only there. */
export const paused = '--set remote.log.copy.disable=true --set local.retention.ms=-2 --set local.retention.bytes=-2'

/** `archived TEXT…` waits until each text is in the archive, and in no segment. */
export const withArchive = `export RINGMQ_ARCHIVE_STORE=history
archived () {
  local text
  for text; do
    until grep -rqs "$text" history && ! grep -qs "$text" {data*,original}/topics/*/*.log; do sleep 0.2; done
  done
}`
