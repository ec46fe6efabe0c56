import { useRef, useState } from 'preact/hooks';
import { ErrorNotice, Page, Tabs } from '../components/layout.js';
import { LiveMark } from '../components/live-mark.js';
import { formatCount } from '../state/format.js';
import { link, params } from '../state/route.js';
import { OtherMachines } from '../tokens/other-machines.js';
import { Calls } from './calls.js';
import { Findings } from './findings.js';
import { clearTrace, listRefusals, useTraceFeed, type TraceFeed } from './trace-feed.js';

export function TracePage() {
  const { fips } = params.value;
  const live = useTraceFeed(fips === 'off' ? 'cloudhsm' : 'cloudhsm-fips');
  // the trace goes on while the lists stand still
  const [paused, setPaused] = useState<TraceFeed>();
  const { calls } = paused ?? live;
  const refusals = listRefusals(paused ?? live);
  const { report } = live;
  const firstView = useFirstView(live);
  const { view = firstView } = params.value;
  const clear = (): void => {
    setPaused(undefined);
    clearTrace();
  };
  const tab = (title: string, count: number, name: string) =>
    [
      `${title} (${formatCount(count)})`,
      link('trace', { ...params.value, view: name }),
      name === view,
    ] as const;
  const findings = report?.findings.filter(({ kind }) => kind !== 'token').length ?? 0;
  return (
    <Page
      title="PKCS #11 trace"
      badge={report && <FeedState feed={live} isPaused={paused !== undefined} />}
      summary={
        <>
          The calls of all applications, until you go to a page other than Connect.{' '}
          <code>keyspan pkcs11 trace</code> prints the same.
        </>
      }
      actions={
        <>
          <button type="button" onClick={() => setPaused(paused ? undefined : live)}>
            {paused ? 'Resume' : 'Pause'}
          </button>
          <button type="button" onClick={clear}>
            Clear
          </button>
        </>
      }
    >
      <Tabs
        label="Views of the trace"
        tabs={[
          tab('Calls', calls.length, 'calls'),
          tab('Refusals', refusals.length, 'refusals'),
          tab('CloudHSM check', findings, 'check'),
        ]}
      />
      <ErrorNotice error={live.error} />
      <OtherMachines />
      {report && view === 'check' && <Findings report={report} />}
      {report && view !== 'check' && (
        <Calls
          key={view}
          kind={view === 'refusals' ? 'refusal' : 'call'}
          rows={view === 'refusals' ? refusals : calls}
          // new calls would push the opened one out of sight
          onOpen={() => setPaused(paused ?? live)}
        />
      )}
    </Page>
  );
}

/** The page opens on the refusals if there are any. A later refusal does not switch the view. */
function useFirstView({ report, refusals }: TraceFeed): string {
  const first = useRef<string | undefined>(undefined);
  if (report) first.current ??= refusals.length > 0 ? 'refusals' : 'calls';
  return first.current ?? 'calls';
}

const FeedState = ({ feed, isPaused }: { feed: TraceFeed; isPaused: boolean }) => (
  <LiveMark
    isPaused={isPaused}
    sampling={feed.isSampling && 'Sampling: calls arrive too fast to show all'}
    hasFailed={feed.error !== undefined}
  />
);
