import type { ComponentChildren } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import type { SignedCsr } from '../../../protocol/keyspan/credential-actions.js';
import type { CertificateReport } from '../../../protocol/console/api.js';
import { judgeCluster } from '../components/cluster-state.js';
import { Command } from '../components/command.js';
import { ErrorNotice, Notice } from '../components/layout.js';
import { Shape } from '../components/status.js';
import { clearCommandBar, failure } from '../state/actions.js';
import { keepJsonDraft, readJsonDraft } from '../state/drafts.js';
import type { Cluster } from '../state/live.js';
import { useQuery } from '../state/query.js';
import { link } from '../state/route.js';
import { Certificates } from './certificates.js';
import { listAwsCommands } from './step-actions.js';
import {
  ActivateForm,
  CreateClusterForm,
  CreateHsmForm,
  InitializeForm,
  SignForm,
  VerifyForm,
} from './step-forms.js';

const STEPS = [
  ['Create the cluster', 'A cluster starts as a record of its subnets, with no HSM.'],
  [
    'Create the first HSM',
    "It generates the cluster's key, and a certificate signing request (CSR) for it.",
  ],
  ['Verify the HSM', "Two certificate chains prove that the CSR's key was generated in the HSM."],
  [
    'Sign the CSR',
    'Your certificate authority claims the cluster. Clients will trust only this CA.',
  ],
  [
    'Initialize the cluster',
    'CloudHSM checks the certificate and installs it. This cannot be undone.',
  ],
  ['Activate the cluster', "Setting the admin's password makes the cluster usable."],
] as const;

/** Returns the number of steps that are done. Only the page knows about verifying and signing. */
function countDone(
  cluster: Cluster | undefined,
  local: { isVerified: boolean; isSigned: boolean },
): number {
  if (!cluster || cluster.state === 'CREATE_IN_PROGRESS') return 0;
  if (!cluster.nextStep) return STEPS.length;
  if (cluster.state === 'INITIALIZED') return 5;
  if (cluster.state !== 'UNINITIALIZED') return 4;
  if (cluster.nextStep.step !== 'initialize') return 1;
  return local.isSigned ? 4 : local.isVerified ? 3 : 2;
}

/** Certificates belong to an HSM, and a cluster that is not initialized can get another. */
export const identifyHsms = (cluster: Cluster | undefined): string =>
  `${cluster?.id} ${cluster?.hsms.map(({ id }) => id).join()}`;

export function Steps({ cluster }: { cluster: Cluster | undefined }) {
  const [identity, setIdentity] = useState<CertificateReport>();
  const draft = `certificates of ${identifyHsms(cluster)}`;
  const [claim, setClaim] = useState(() => readJsonDraft(draft) as SignedCsr | undefined);
  const isVerified = identity?.checks.every(({ passed }) => passed) ?? false;
  const isInitialized = countDone(cluster, { isVerified, isSigned: true }) > 4;
  const inspection = useQuery(
    'InspectClaim',
    cluster && (isInitialized || claim)
      ? { cluster: cluster.id, claim: isInitialized ? undefined : claim }
      : undefined,
  );
  const { data: signed, error } = inspection.isOutdated ? ({} as typeof inspection) : inspection;
  const isSigned = signed?.checks.every(({ passed, isAdvice }) => passed || isAdvice) ?? false;
  const done = countDone(cluster, { isVerified, isSigned });
  const changeClaim = (changed: SignedCsr | undefined): void => {
    // an error there is about the former certificates
    if (failure.peek()) clearCommandBar();
    keepJsonDraft(draft, changed);
    setClaim(changed);
  };
  const forms = cluster
    ? [
        null,
        <CreateHsmForm cluster={cluster} />,
        <VerifyForm cluster={cluster} onDone={setIdentity} />,
        <SignForm cluster={cluster} onDone={changeClaim} />,
        claim && (
          <InitializeForm cluster={cluster} claim={claim} onBack={() => changeClaim(undefined)} />
        ),
        <ActivateForm cluster={cluster} />,
      ]
    : [<CreateClusterForm />];
  const commands = listAwsCommands(cluster);
  const reports = [undefined, undefined, identity, signed];
  const { step, text } = cluster?.nextStep ?? {};
  const waiting = (step === 'wait' || step === 'start-hsm') && (
    <Notice tone="busy" role="status">
      {text}
    </Notice>
  );
  return (
    <>
      <ol class="panel steps">
        {STEPS.map(([title, purpose], at) => (
          <Step key={title} number={at + 1} done={done} title={title} purpose={purpose}>
            {reports[at] && <Certificates report={reports[at]} />}
            {at === 3 && <ErrorNotice error={error} />}
            {at === done ? (
              waiting || forms[at]
            ) : (
              <details>
                <summary>Command</summary>
                <Command text={commands[at] ?? ''} />
              </details>
            )}
          </Step>
        ))}
      </ol>
      {cluster && done === STEPS.length && (
        <Notice tone={judgeCluster(cluster).tone} role="status">
          <strong>The cluster is {judgeCluster(cluster).text}.</strong> Next,{' '}
          <a href={link('cluster', { id: cluster.id })}>add an HSM in a second zone</a> and{' '}
          <a href={link('key-stores')}>connect a key store</a>.
        </Notice>
      )}
    </>
  );
}

function Step(props: {
  number: number;
  done: number;
  title: string;
  purpose: string;
  children: ComponentChildren;
}) {
  const { number, done } = props;
  const isCurrent = number === done + 1;
  const heading = useRef<HTMLHeadingElement>(null);
  // the button that was pressed has gone, so the keyboard continues at the new step
  useEffect(() => {
    if (isCurrent && number > 1 && document.activeElement === document.body)
      heading.current?.focus();
  }, [isCurrent]);
  return (
    <li
      aria-current={isCurrent ? 'step' : undefined}
      class={number <= done ? 'is-done' : undefined}
    >
      <span class="step-number" aria-hidden="true">
        {number <= done ? <Shape tone="yes" /> : number}
      </span>
      <div class="stack">
        <div>
          <div class="row">
            <h2 ref={heading} tabIndex={-1}>
              {props.title}
            </h2>
            {number <= done && <span class="unseen">Done</span>}
          </div>
          <p class="muted">{props.purpose}</p>
        </div>
        {props.children}
      </div>
    </li>
  );
}
