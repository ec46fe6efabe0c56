import { printable } from '../../../core/text/printable-text.js';
import {
  describeProxyTrouble,
  findRepair,
  type KeyStoreSummary,
} from '../../../protocol/keyspan/key-stores.js';
import { Command } from './command.js';
import { Notice } from './layout.js';
import { link } from '../state/route.js';

/** A notice for each store that failed to connect. The start page shows these too. */
export const FailedStores = ({ stores }: { stores: readonly KeyStoreSummary[] }) => (
  <>
    {stores.map((store) => (
      <FailedStore key={store.id} store={store} />
    ))}
  </>
);

function FailedStore({ store }: { store: KeyStoreSummary }) {
  const { id, name, error } = store;
  const repair = findRepair(store);
  return repair ? (
    <Notice tone="bad">
      <div class="stack">
        <p>
          <strong>
            The key store {name} has FAILED with {error}.
          </strong>{' '}
          {printable(describeProxyTrouble(store) ?? '')} {repair.text}{' '}
          <a href={link('key-stores', { id })}>Repair {name}</a>
        </p>
        <Command text={repair.commands.join('\n')} />
      </div>
    </Notice>
  ) : null;
}
