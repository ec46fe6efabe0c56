import type { LiveCluster, LiveFrame, LiveHsm } from '../../../protocol/console/frames.js';
import { ActionButton } from '../components/action-button.js';
import { findTone, Status } from '../components/status.js';
import { formatCount, formatMs } from '../state/format.js';
import { addHsm, changeHsm } from './cluster-actions.js';
import { RemoveHsm } from './removal.js';
import { Sparkline } from './sparkline.js';

/** Above this rate a line is solid, which also spares the machine the animation. */
const DENSE_RATE = 300;
/** Without requests, an HSM still gets a few operations from the daemon itself. */
const UPKEEP_RATE = 10;

/** The zones with their HSMs, below lines that show where requests flow. */
export function Zones({ cluster, frame: { load } }: { cluster: LiveCluster; frame: LiveFrame }) {
  const zones = cluster.zones.map((name) => ({
    name,
    hsms: cluster.hsms.filter(({ az }) => az === name),
  }));
  return (
    <section class="topology" aria-labelledby="zones" style={{ '--zones': zones.length }}>
      <h2 id="zones" class="unseen">
        Zones and HSMs
      </h2>
      <p class="source">
        {load?.cluster === cluster.id
          ? `Clients, and ${load.rate} generated ${load.action} requests per second`
          : 'Clients'}
      </p>
      <svg class="flows" viewBox="0 0 100 10" preserveAspectRatio="none" aria-hidden="true">
        {zones.map(({ name, hsms }, at) => {
          const x = (100 * (at + 0.5)) / zones.length;
          return (
            <path
              key={name}
              class={describeFlow(hsms, cluster.traffic.rate)}
              d={`M50 0C50 8 ${x} 1 ${x} 10`}
            />
          );
        })}
      </svg>
      <div class="zones">
        {zones.map(({ name, hsms }) => (
          <div key={name} class="zone">
            <h3>
              <span class="zone-letter" aria-hidden="true">
                {name.at(-1)}
              </span>
              {name}
            </h3>
            {hsms.map((hsm) => (
              <HsmCard key={hsm.id} hsm={hsm} cluster={cluster} />
            ))}
            {hsms.length === 0 && <EmptyZone cluster={cluster} zone={name} />}
          </div>
        ))}
      </div>
    </section>
  );
}

function describeFlow(hsms: readonly LiveHsm[], requestRate: number): string {
  if (!hsms.some(({ state }) => state === 'ACTIVE')) return 'cut';
  const rate = hsms.reduce((sum, hsm) => sum + hsm.rate, 0);
  if (rate > DENSE_RATE) return 'dense';
  return rate > (requestRate > 0 ? 0 : UPKEEP_RATE) ? 'flowing' : 'idle';
}

const EmptyZone = ({ cluster, zone }: { cluster: LiveCluster; zone: string }) => (
  <div class="empty-zone">
    <span class="muted">No HSM in this zone</span>
    {cluster.state === 'ACTIVE' && (
      <ActionButton action={addHsm(cluster, zone)} label={`Add one to ${zone}`}>
        Add one
      </ActionButton>
    )}
  </div>
);

const HsmCard = ({ hsm, cluster }: { hsm: LiveHsm; cluster: LiveCluster }) => (
  <article class={`hsm is-${findTone(hsm.state)}`} aria-label={hsm.id}>
    <header>
      <h4 class="mono">{hsm.id}</h4>
      <Status state={hsm.state} />
      <span class="mono muted address">{hsm.machine ? `on ${hsm.machine}` : hsm.eniIp}</span>
    </header>
    <dl>
      <div>
        <dt title="The keys on its token, including the cluster's own">Keys</dt>
        <dd>{hsm.keys === null || hsm.state !== 'ACTIVE' ? '–' : formatCount(hsm.keys)}</dd>
      </div>
      <div>
        <dt>Operations/s</dt>
        <dd>{hsm.state === 'ACTIVE' ? formatCount(hsm.rate) : '–'}</dd>
      </div>
      <div>
        <dt>Latency</dt>
        <dd>{hsm.latency ? formatMs(hsm.latency.medianMs) : '–'}</dd>
      </div>
    </dl>
    <Sparkline series={hsm.id} />
    {hsm.reason && hsm.state === 'FAILED' && <p class="reason">{hsm.reason}</p>}
    <footer class="row">
      <HsmButtons hsm={hsm} isAlone={cluster.hsms.length === 1} />
      <RemoveHsm id={hsm.id} cluster={cluster} />
    </footer>
  </article>
);

/**
 * Each button turns into its opposite in place, so that it keeps the keyboard's focus. None is red,
 * because on this page red means that something is wrong.
 */
function HsmButtons({ hsm: { id, state }, isAlone }: { hsm: LiveHsm; isAlone: boolean }) {
  const isDown = ['KILLED', 'STOPPED', 'FAILED'].includes(state);
  const button = (verb: Parameters<typeof changeHsm>[0], text: string) => ({
    action: changeHsm(verb, id),
    label: `${text} ${id}`,
    children: text,
  });
  const consequence =
    'To test an outage, kill the HSM instead. A wipe destroys the HSM and its token, with any ' +
    'key that only it holds. A new HSM takes its place, and receives the keys from the others.';
  return (
    <>
      <ActionButton {...(isDown ? button('start', 'Start') : button('kill', 'Kill'))} />
      <ActionButton
        {...(state === 'PAUSED' ? button('resume', 'Resume') : button('pause', 'Pause'))}
        blocked={isDown && 'The HSM is not running.'}
      />
      <ActionButton
        {...button('wipe', 'Wipe')}
        blocked={isAlone && 'No other HSM could give the new one its keys.'}
        confirm={[`Wipe ${id}?`, consequence]}
      />
    </>
  );
}
