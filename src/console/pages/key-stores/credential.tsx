import { useState } from 'preact/hooks';
import type { KeyStoreSummary } from '../../../protocol/keyspan/key-stores.js';
import { ActionForm } from '../components/action-button.js';
import { Panel } from '../components/layout.js';
import { NewButton } from '../components/new-button.js';
import { useProxyFields } from './proxy-fields.js';
import { setStoreCredential } from './store-actions.js';

interface CredentialProps {
  readonly store: KeyStoreSummary;
  /** the proxy's endpoint and path */
  readonly url: string;
}

/** Rotates the credential of an external store that stays connected. */
export function Credential(props: CredentialProps) {
  const [isOpen, setOpen] = useState(false);
  const toggle = <NewButton {...{ isOpen, setOpen }}>New credential</NewButton>;
  return (
    <Panel title="Credential" aside={toggle}>
      <p class="muted">
        Add a new credential to the proxy first. KMS tries it before it gives up the old one.
      </p>
      {isOpen && <CredentialForm {...props} onDone={() => setOpen(false)} />}
    </Panel>
  );
}

function CredentialForm({ store, url, onDone }: CredentialProps & { onDone: () => void }) {
  const { proxy, fields } = useProxyFields(url, { needsCredential: true, isFixed: true });
  return (
    <ActionForm
      submit="Set the credential"
      action={setStoreCredential(store, proxy)}
      onDone={onDone}
    >
      {fields}
    </ActionForm>
  );
}
