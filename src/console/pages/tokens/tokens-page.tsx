import { useState } from 'preact/hooks';
import type { ApplicationList } from '../../../protocol/console/application-views.js';
import type { TokenStatus } from '../../../protocol/keyspan/operator.js';
import { describeTokenLosses } from '../../../protocol/keyspan/token-loss.js';
import { Empty, ErrorNotice, Notice, Page, Panel } from '../components/layout.js';
import { List } from '../components/list.js';
import { Mark } from '../components/status.js';
import { TokenLosses } from '../components/token-losses.js';
import { Table, type Column } from '../components/table.js';
import { nameCluster } from '../state/cluster-name.js';
import { formatCount } from '../state/format.js';
import { useQuery } from '../state/query.js';
import { link, params } from '../state/route.js';
import { Applications } from './applications.js';
import { CreateToken } from './create-token.js';
import { nameToken, ServedBy, TokenPage } from './token-page.js';

export function TokensPage() {
  const { token } = params.value;
  return token === undefined ? <Overview /> : <TokenPage key={token} serial={token} />;
}

function Overview() {
  const { data, error } = useQuery('ApplicationList', {});
  const [isCreating, setCreating] = useState(false);
  const hasOwnTokens = data?.profile === 'softhsm';
  return (
    <Page
      title="PKCS #11 tokens"
      summary={
        data && `What applications see in the ${data.profile} profile, and who is connected.`
      }
      actions={
        hasOwnTokens && (
          <button
            type="button"
            class={isCreating ? undefined : 'primary'}
            aria-expanded={isCreating}
            onClick={() => setCreating(!isCreating)}
          >
            {isCreating ? 'Cancel' : 'New token'}
          </button>
        )
      }
    >
      <ErrorNotice error={error} />
      {isCreating && <CreateToken />}
      {data && (hasOwnTokens ? <Tokens /> : <ClusterSlots slots={data.slots} />)}
      {data?.servesDirectories && (
        <Notice tone="off">
          Programs that load SoftHSM2 keep their tokens in their own directories. Those tokens and
          their objects are not listed, because the cluster does not store them.{' '}
          <code>softhsm2-util --show-slots</code> shows those tokens.
        </Notice>
      )}
      {data && <Applications applications={data.applications} />}
    </Page>
  );
}

const TOKEN_COLUMNS: readonly Column<TokenStatus>[] = [
  {
    title: 'Label',
    class: 'fill',
    value: ({ label }) => label,
    cell: (token) => <a href={link('tokens', { token: token.serial })}>{nameToken(token)}</a>,
  },
  { title: 'Slot', class: 'mono', value: ({ slot }) => slot, cell: ({ slot }) => slot },
  { title: 'Serial', class: 'wide mono', value: (one) => one.serial, cell: (one) => one.serial },
  {
    title: 'User PIN',
    class: 'wide',
    cell: ({ hasPin }) => (hasPin ? 'Set' : <Mark tone="warn">Not set</Mark>),
  },
  { title: 'Served by', class: 'wide', cell: (token) => <ServedBy {...token} /> },
  {
    title: 'Objects',
    class: 'end',
    value: ({ objects }) => objects,
    cell: ({ objects }) => formatCount(objects),
  },
];

function Tokens() {
  const { data, error } = useQuery('TokenList', {});
  if (!data) return <ErrorNotice error={error} />;
  return (
    <>
      <TokenLosses losses={describeTokenLosses(data.tokens)} />
      <List
        title="Tokens"
        noun="token"
        name="tokens"
        // slot ids ascend, so the newest comes first
        sort="-Slot"
        columns={TOKEN_COLUMNS}
        rows={data.tokens}
        rowKey={({ serial }) => serial}
        empty={
          <Empty title="No tokens yet">
            Create one here, or let your application initialize the free slot.
          </Empty>
        }
      />
    </>
  );
}

const SLOT_COLUMNS: readonly Column<ApplicationList['slots'][number]>[] = [
  { title: 'Label', class: 'mono', cell: ({ cluster }) => cluster },
  { title: 'Cluster', class: 'wide fill wrap', cell: ({ cluster }) => nameCluster(cluster) },
  { title: 'Slot', class: 'mono', cell: ({ slot }) => slot },
  {
    title: 'Objects',
    cell: ({ cluster }) => <a href={link('keys', { view: 'users', cluster })}>HSM users' keys</a>,
  },
];

const ClusterSlots = ({ slots }: Pick<ApplicationList, 'slots'>) => (
  <>
    <Panel title="Tokens" aside="Each active cluster is one token" flush>
      {slots.length > 0 ? (
        <Table label="Tokens" columns={SLOT_COLUMNS} rows={slots} rowKey={(one) => one.cluster} />
      ) : (
        <Empty
          title="No cluster is active"
          action={<a href={link('initialization')}>Initialize a cluster</a>}
        />
      )}
    </Panel>
    <Notice tone="off">
      For tokens with labels and PINs of your own, as in SoftHSM2, start Keyspan with{' '}
      <code>--pkcs11-profile softhsm</code>.
    </Notice>
  </>
);
