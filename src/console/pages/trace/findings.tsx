import { formatFields, type CheckReport } from '../../../protocol/keyspan/pkcs11-trace.js';
import type { AnyFinding } from '../../../protocol/keyspan/request-check.js';
import { Checkbox } from '../components/fields.js';
import { Details, Empty, Notice, Panel } from '../components/layout.js';
import { Mark } from '../components/status.js';
import { plural } from '../state/format.js';
import { params, setParams } from '../state/route.js';
import { nameApplication } from '../tokens/application-name.js';

/** What CloudHSM would refuse or do differently, divided as `keyspan check` divides it. */
export function Findings({ report }: { report: CheckReport }) {
  const { target, calls, omitted } = report;
  const findings = report.findings.filter(({ kind }) => kind !== 'token');
  const setup = report.findings.filter(({ kind }) => kind === 'token');
  return (
    <>
      <div class="check-head row">
        <p class="muted">
          What AWS CloudHSM would refuse or do differently. In CI, use{' '}
          <code>keyspan check{target === 'cloudhsm-fips' && ' --fips'}</code>.
        </p>
        <Checkbox
          label="With the rules of FIPS mode"
          checked={Boolean(params.value['fips'])}
          onChange={(on) => setParams({ fips: on ? 'on' : '' })}
        />
      </div>
      {omitted > 0 && (
        <Notice tone="warn">The list is full, and lacks {plural(omitted, 'finding')}.</Notice>
      )}
      <Panel title="Findings" aside={`${plural(calls, 'call')} checked`} flush>
        {findings.length > 0 ? (
          <FindingList findings={findings} />
        ) : (
          <Empty title={calls > 0 ? 'No findings so far' : 'Nothing has been checked yet'}>
            Only the calls that an application makes while this page is open are checked.
          </Empty>
        )}
      </Panel>
      {setup.length > 0 && (
        <Panel title="Token set-up" aside="Differs on CloudHSM, but never fails the check" flush>
          <FindingList findings={setup} />
        </Panel>
      )}
    </>
  );
}

export const FindingList = ({ findings }: { findings: readonly AnyFinding[] }) => (
  <ul class="findings">
    {findings.map((finding) => (
      <FindingItem key={finding.subject} {...finding} />
    ))}
  </ul>
);

function FindingItem({ outcome, subject, count, reason, advice, firstCall }: AnyFinding) {
  const first =
    'caller' in firstCall ? (
      <>
        <code>{firstCall.function}</code> by {firstCall.caller}
      </>
    ) : (
      <details>
        <summary>
          <code>{firstCall.function}</code> of {nameApplication(firstCall)}
        </summary>
        <code>{formatFields(firstCall.arguments)}</code>
      </details>
    );
  return (
    <li class="stack">
      <div class="row">
        {outcome === 'refused' ? (
          <Mark tone="bad">Refused</Mark>
        ) : (
          <Mark tone="warn">Different</Mark>
        )}
        <h3>{subject}</h3>
        <span class="muted">{plural(count, 'time')}</span>
      </div>
      <Details
        items={[
          ['Why', `${reason.charAt(0).toUpperCase()}${reason.slice(1)}.`],
          ['Instead', advice],
          ['First call', first],
        ]}
      />
    </li>
  );
}
