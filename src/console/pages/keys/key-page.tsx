import { useRef } from 'preact/hooks';
import { shortenArn } from '../../../core/arn.js';
import { formatConstraints } from '../../../protocol/aws/grant-constraints.js';
import type { GrantSummary, KeyDetails } from '../../../protocol/keyspan/key-actions.js';
import { describeRelatedDeletion } from '../../../protocol/keyspan/related-deletion.js';
import { startLoad } from '../cluster/cluster-actions.js';
import { ActionButton } from '../components/action-button.js';
import { CopyButton } from '../components/command.js';
import { CodeBlock, Details, ErrorNotice, Notice, Page, Panel } from '../components/layout.js';
import { List } from '../components/list.js';
import { isUnknown, NotFound } from '../components/not-found.js';
import { Status } from '../components/status.js';
import type { Column } from '../components/table.js';
import { callerAt, kmsAction } from '../state/callers.js';
import { formatDateTime, indentPolicy } from '../state/format.js';
import { useQuery } from '../state/query.js';
import { link } from '../state/route.js';
import { sh } from '../../../core/text/shell-words.js';
import { EditKey } from './edit-key.js';
import { useKeyTrouble } from './key-health.js';
import { Materials } from './materials.js';
import { TryKey } from './try-key.js';
import { Finding } from '../components/key-troubles.js';

/** What Access is asked about a key of each usage. By default, it asks about `kms:Decrypt`. */
const MAIN_ACTIONS: Readonly<Record<string, string>> = {
  SIGN_VERIFY: 'kms:Sign',
  GENERATE_VERIFY_MAC: 'kms:GenerateMac',
  KEY_AGREEMENT: 'kms:DeriveSharedSecret',
};

export function KeyPage({ reference }: { reference: string }) {
  const { data: key, error } = useQuery('KeyShow', { key: reference });
  const trouble = useKeyTrouble(key);
  const opened = useRef(key?.arn);
  opened.current ??= key?.arn;
  const question = key && { key: key.arn, action: MAIN_ACTIONS[key.usage] };
  const list = <a href={link('keys')}>All keys</a>;
  if (isUnknown(error)) return <NotFound noun="key" name={reference} list={list} />;
  return (
    <Page
      title={key ? (key.aliases[0] ?? key.id) : 'Key'}
      badge={key && <Status state={key.state} isBroken={trouble !== undefined} />}
      summary={list}
      actions={key?.manager === 'CUSTOMER' && <KeyButtons details={key} />}
    >
      <ErrorNotice error={error} />
      {key && key.arn !== opened.current && (
        <Notice tone="warn" role="alert">
          The alias has moved, so this is another key. You had opened{' '}
          <a href={link('keys', { key: opened.current })}>{opened.current}</a>.
        </Notice>
      )}
      {key?.stateWhenAvailable && (
        <Notice tone="off" role="status">
          The key will be {key.stateWhenAvailable} when its key store is connected.
        </Notice>
      )}
      {trouble && <Finding tone="bad" title={trouble.reason} remedy={trouble} />}
      {key && (
        <>
          <div class="columns">
            <Overview details={key} />
            {key.manager === 'AWS' ? <ManagedByAws /> : <TryKey key={key.arn} details={key} />}
          </div>
          {key.manager !== 'AWS' && <EditKey key={key.arn} details={key} />}
          <Materials details={key} />
          <div class="columns">
            <Panel
              title="Key policy"
              aside={<a href={link('access', question)}>Test and edit it</a>}
            >
              <CodeBlock label="Key policy" text={indentPolicy(key.policy)} />
            </Panel>
            <Grants details={key} />
          </div>
        </>
      )}
    </Page>
  );
}

const ManagedByAws = () => (
  <Panel title="Managed by AWS">
    <p class="muted">Only its service can use this key, and nobody can change or delete it.</p>
  </Panel>
);

const isReplica = (key: KeyDetails): boolean => key.multiRegion && !key.replicaRegions;

function KeyButtons({ details: key }: { details: KeyDetails }) {
  const change = (action: string, command: string, more = {}) =>
    kmsAction(action, { KeyId: key.arn, ...more }, callerAt(key), command);
  const isDisabled = (key.stateWhenAvailable ?? key.state) === 'Disabled';
  const isLeaving = key.state.endsWith('Deletion');
  const unusable = key.state !== 'Enabled' && `The key's state is ${key.state}.`;
  const notSymmetric = key.spec !== 'SYMMETRIC_DEFAULT' && 'This needs a symmetric encryption key.';
  const consequence =
    'If you may need the key again, disable it instead. The key stops working now. After 30 ' +
    'days it is destroyed, and nothing that it encrypted can be read again. ' +
    describeRelatedDeletion(key);
  return (
    <>
      <ActionButton
        action={startLoad(key.arn)}
        blocked={unusable || notSymmetric}
        onDone={() => (location.hash = link('cluster'))}
      >
        Generate load
      </ActionButton>
      <ActionButton
        action={change('RotateKeyOnDemand', sh`keyspan key rotate ${key.id}`)}
        blocked={
          (isReplica(key) && 'A replica is rotated with its primary key.') ||
          (key.keyStore ? 'KMS cannot rotate a key in a custom key store.' : unusable) ||
          notSymmetric
        }
      >
        Rotate now
      </ActionButton>
      <ActionButton
        action={
          isDisabled
            ? change('EnableKey', sh`keyspan key enable ${key.id}`)
            : change('DisableKey', sh`keyspan key disable ${key.id}`)
        }
        blocked={isLeaving && unusable}
      >
        {isDisabled ? 'Enable' : 'Disable'}
      </ActionButton>
      <ActionButton
        class={isLeaving ? undefined : 'danger'}
        action={
          isLeaving
            ? change('CancelKeyDeletion', sh`keyspan key delete ${key.id} --cancel`)
            : change('ScheduleKeyDeletion', sh`keyspan key delete ${key.id} --days 30`, {
                PendingWindowInDays: 30,
              })
        }
        confirm={isLeaving ? undefined : ['Schedule the deletion of this key?', consequence]}
      >
        {isLeaving ? 'Cancel deletion' : 'Schedule deletion'}
      </ActionButton>
    </>
  );
}

function Overview({ details: key }: { details: KeyDetails }) {
  const { rotation, deletionDate, keyStore } = key;
  const tags = Object.entries(key.tags).map(([name, value]) => (
    <li key={name}>{`${name} = ${value}`}</li>
  ));
  return (
    <Panel title="Overview" aside={<CopyButton text={key.arn} what="the ARN" isNamed />}>
      <Details
        items={[
          ['ARN', <code>{key.arn}</code>],
          ['Aliases', key.aliases.join(', ')],
          ['Description', key.description],
          ['Spec', <code>{key.spec}</code>],
          ['Usage', <code>{key.usage}</code>],
          ['Origin', <code>{key.origin}</code>],
          [
            'Key store',
            keyStore && (
              <a href={link('key-stores', { id: keyStore })}>{key.keyStoreName ?? keyStore}</a>
            ),
          ],
          ['External key', key.externalKey && <code>{key.externalKey}</code>],
          ['Managed by', key.manager === 'AWS' && 'AWS'],
          ['Multi-Region', key.multiRegion && (isReplica(key) ? 'Replica' : 'Primary key')],
          ['Created', `${formatDateTime(key.created)} UTC`],
          [
            'Rotation',
            rotation
              ? `Every ${rotation.periodDays} days, next on ${formatDateTime(rotation.next)} UTC`
              : 'Not automatic',
          ],
          ['Deletion', deletionDate && `${formatDateTime(deletionDate)} UTC`],
          ['Tags', tags.length > 0 && <ul>{tags}</ul>],
          ['Use', <a href={link('audit', { key: key.arn })}>See its requests in the audit log</a>],
        ]}
      />
    </Panel>
  );
}

const GRANT_COLUMNS: readonly Column<GrantSummary>[] = [
  {
    title: 'Grantee',
    value: ({ grantee }) => shortenArn(grantee),
    cell: ({ grantee }) => <span title={grantee}>{shortenArn(grantee)}</span>,
  },
  {
    title: 'Allows',
    class: 'fill wrap',
    value: ({ operations }) => operations.join(', '),
    cell: (grant) => (
      <>
        {grant.operations.join(', ')}
        {formatConstraints(grant) && <p class="muted">if {formatConstraints(grant)}</p>}
      </>
    ),
  },
  {
    title: 'Name',
    class: 'muted wide',
    value: ({ name }) => name,
    cell: ({ id, name }) => <span title={id}>{name ?? `${id.slice(0, 12)}…`}</span>,
  },
];

const Grants = ({ details: { grants, hasMoreGrants } }: { details: KeyDetails }) => (
  <List
    title="Grants"
    noun="grant"
    name="grants"
    aside={hasMoreGrants && 'ListGrants has more than these'}
    columns={GRANT_COLUMNS}
    rows={grants}
    rowKey={({ id }) => id}
    searchText={(grant) => `${grant.id} ${grant.grantee} ${formatConstraints(grant)}`}
    empty={
      <p class="panel-body muted">
        This key has no grants, so policies alone decide who may use it.
      </p>
    }
  />
);
