import type { KeyStoreSummary } from '../../../protocol/keyspan/key-stores.js';
import { Finding, KeyLinks, KeyTroubles } from '../components/key-troubles.js';
import { ErrorNotice } from '../components/layout.js';
import { plural } from '../state/format.js';
import { useQuery } from '../state/query.js';

/** Why the keys of a CloudHSM key store do not work, and how the store differs from its cluster. */
export function Findings({ store: { id, troubles = [] } }: { store: KeyStoreSummary }) {
  const { data, error } = useQuery('KeyStoreCompare', { id });
  const { withoutMaterial: lost, orphaned } = data ?? {};
  // the comparison says more about lost material, and this page needs no link to itself
  const others = troubles
    .filter(({ cause }) => cause !== 'material-lost')
    .map((trouble) => ({ ...trouble, keyStore: undefined }));
  return (
    <>
      <ErrorNotice error={error} />
      <KeyTroubles troubles={others} />
      {lost && (
        <Finding
          tone="bad"
          title={`${plural(lost.keyCount, 'KMS key')} without material`}
          remedy={lost.recovery ?? lost}
        >
          <p class="row">
            <KeyLinks {...lost} />
          </p>
        </Finding>
      )}
      {orphaned && (
        <Finding
          tone="warn"
          title={`${plural(orphaned.keyCount, 'orphaned key')} on the cluster`}
          remedy={orphaned}
        >
          <p class="mono">{orphaned.keys.map(({ reference }) => reference).join(', ')}</p>
        </Finding>
      )}
    </>
  );
}
