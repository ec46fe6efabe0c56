import type { CheckReport } from '../../../protocol/keyspan/pkcs11-trace.js';
import { CheckFindings } from '../components/check-findings.js';
import { Checkbox } from '../components/fields.js';
import { Empty } from '../components/layout.js';
import { plural } from '../state/format.js';
import { params, setParams } from '../state/route.js';

export function Findings({ report }: { report: CheckReport }) {
  const { target, calls } = report;
  const empty = (
    <Empty title={calls > 0 ? 'No findings so far' : 'Nothing has been checked yet'}>
      Only the calls that an application makes while this page is open are checked.
    </Empty>
  );
  return (
    <>
      <div class="check-head row">
        <p class="muted">
          What AWS CloudHSM would refuse or do differently. In CI, use{' '}
          <code>keyspan check{target === 'cloudhsm' && ' --no-fips'}</code>.
        </p>
        <Checkbox
          label="With the rules of FIPS mode"
          checked={params.value['fips'] !== 'off'}
          onChange={(on) => setParams({ fips: on ? '' : 'off' })}
        />
      </div>
      <CheckFindings {...report} checked={plural(calls, 'call')} empty={empty} />
    </>
  );
}
