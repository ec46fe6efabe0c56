import { BUILT_IN_SUBNETS } from '../../../protocol/rules/built-in-subnets.js';
import { useLayoutEffect, useState } from 'preact/hooks';
import type { SignedCsr } from '../../../protocol/keyspan/credential-actions.js';
import type { CertificateReport } from '../../../protocol/console/api.js';
import { ActionButton, ActionForm } from '../components/action-button.js';
import { Command } from '../components/command.js';
import { Choice, TextArea, TextField, useChoice, useField } from '../components/fields.js';
import type { Place } from '../state/callers.js';
import { installation, type Cluster } from '../state/live.js';
import { link } from '../state/route.js';
import { NewPasswordField } from '../users/new-password-field.js';
import * as actions from './step-actions.js';

export function CreateClusterForm() {
  const subnets = useField(BUILT_IN_SUBNETS.join(' '));
  return (
    <ActionForm
      submit="Create the cluster"
      action={actions.createCluster(
        installation.value as Place,
        subnets.value.split(/[\s,]+/).filter(Boolean),
      )}
      onDone={({ id }) => (location.hash = link('initialization', { cluster: id }))}
    >
      <TextField label="Subnets, one for each zone" required {...subnets} />
    </ActionForm>
  );
}

export function CreateHsmForm({ cluster }: { cluster: Cluster }) {
  const zone = useChoice(cluster.zones[0]);
  return (
    <ActionForm submit="Create the HSM" action={actions.createHsm(cluster, zone.value)}>
      <div class="toolbar">
        <Choice label="Availability zone" choices={cluster.zones} {...zone} />
      </div>
    </ActionForm>
  );
}

export const VerifyForm = (props: {
  cluster: Cluster;
  onDone: (report: CertificateReport) => void;
}) => (
  <ActionForm
    submit="Verify the certificates"
    action={actions.verifyIdentity(props.cluster)}
    onDone={props.onDone}
  />
);

function saveFile(name: string, text: string): void {
  const href = URL.createObjectURL(new Blob([text], { type: 'application/pkcs10' }));
  Object.assign(document.createElement('a'), { href, download: name }).click();
  URL.revokeObjectURL(href);
}

export function SignForm({
  cluster,
  onDone,
}: {
  cluster: Cluster;
  onDone: (claim: SignedCsr) => void;
}) {
  const [signedCert, trustAnchor] = [useField(), useField()];
  const [isOpen, setOpen] = useState(false);
  const hasText = signedCert.value !== '' || trustAnchor.value !== '';
  useLayoutEffect(() => {
    if (hasText) setOpen(true);
  }, [hasText]);
  const submit = (event: Event): void => {
    event.preventDefault();
    onDone({ signedCert: signedCert.value, trustAnchor: trustAnchor.value });
  };
  return (
    <>
      <p>For AWS, you sign it with a CA of your own:</p>
      <Command text={actions.signWithOwnCa(cluster)} />
      <div>
        <ActionButton
          action={actions.fetchCsr(cluster)}
          onDone={(csr) => saveFile(`${cluster.id}_ClusterCsr.csr`, csr)}
        >
          Download the CSR
        </ActionButton>
      </div>
      <details open={isOpen} onToggle={(event) => setOpen(event.currentTarget.open)}>
        <summary>Paste the two certificates that these commands made</summary>
        <form class="stack" onSubmit={submit}>
          <div class="fields">
            <TextArea label="Cluster certificate" required rows={5} {...signedCert} />
            <TextArea
              label="Trust anchor, your CA's certificate"
              required
              rows={5}
              {...trustAnchor}
            />
          </div>
          <div>
            <button type="submit">Use these certificates</button>
          </div>
        </form>
      </details>
      <p>To rehearse, the CA of this installation can sign it instead:</p>
      <ActionForm submit="Sign the CSR" action={actions.signCsr(cluster)} onDone={onDone} />
    </>
  );
}

export const InitializeForm = (props: {
  cluster: Cluster;
  claim: SignedCsr;
  onBack: () => void;
}) => (
  <>
    <ActionForm
      submit="Initialize the cluster"
      action={actions.initializeCluster(props.cluster, props.claim)}
    />
    <div>
      <button type="button" class="quiet" onClick={props.onBack}>
        Use other certificates
      </button>
    </div>
  </>
);

export function ActivateForm({ cluster }: { cluster: Cluster }) {
  const [password, repeated] = [useField(), useField()];
  const differs = repeated.value !== '' && repeated.value !== password.value;
  return (
    <ActionForm
      submit="Activate the cluster"
      action={actions.activateCluster(cluster, password.value)}
    >
      <div class="fields">
        <NewPasswordField label="Password for the admin, 8 to 32 characters" {...password} />
        <TextField
          label="The same password again"
          type="password"
          required
          problem={differs && 'The passwords differ.'}
          {...repeated}
        />
      </div>
    </ActionForm>
  );
}
