import { useEffect, useState } from 'preact/hooks';
import type { ConnectionSecrets } from '../../../protocol/console/application-views.js';
import { ActionButton } from '../components/action-button.js';
import { Command, CopyButton } from '../components/command.js';
import { CodeBlock, Empty, ErrorNotice, Page, Panel, Tabs } from '../components/layout.js';
import { defineAction } from '../state/actions.js';
import { connection, installation } from '../state/live.js';
import { useQuery } from '../state/query.js';
import { link, params } from '../state/route.js';
import { sh } from '../../../core/text/shell-words.js';
import { AwsSettings, HsmSettings } from './settings.js';
import { formatShellSetup } from './shell-setup.js';
import { CLIENTS, formatExports, type Snippet, type Target } from './snippets.js';

export function ConnectPage() {
  const { data, error } = useQuery('ConnectionShow', {});
  // the page forgets them when they are hidden, and when it is left
  const [secrets, setSecrets] = useState<ConnectionSecrets>();
  // the next daemon may have others
  useEffect(() => setSecrets(undefined), [connection.value]);
  const { home = '', region = '' } = installation.value ?? {};
  const target = data && { ...data, home, region };
  const reveal = defineAction(sh`keyspan env --home ${home}`, 'ConnectionSecrets', {});
  return (
    <Page
      title="Connect your application"
      summary="The addresses and paths are those on the machine where this daemon runs."
      actions={
        secrets ? (
          <button type="button" onClick={() => setSecrets(undefined)}>
            Hide the secrets
          </button>
        ) : (
          <ActionButton action={reveal} onDone={setSecrets}>
            Show the secrets
          </ActionButton>
        )
      }
    >
      <ErrorNotice error={error} />
      {target && (
        <div class="columns wide-first">
          <div class="stack loose">
            <Shell target={target} secrets={secrets} />
            <Clients target={target} />
          </div>
          <div class="stack loose">
            <AwsSettings target={target} secrets={secrets} />
            <HsmSettings target={target} secrets={secrets} />
          </div>
        </div>
      )}
    </Page>
  );
}

const Shell = ({ target, secrets }: { target: Target; secrets: ConnectionSecrets | undefined }) => (
  <Panel title="1. Set up your shell">
    <p class="muted">This puts the credentials into variables, so your code needs no secrets.</p>
    <Command text={formatShellSetup(target, target.home)} />
    {secrets && (
      <>
        <p class="muted">Or set them yourself, for example in the settings of an IDE:</p>
        <Command text={formatExports(target, secrets)} />
        <p class="muted">
          Behind an HTTP proxy, add <code>127.0.0.1</code> to <code>no_proxy</code> and{' '}
          <code>NO_PROXY</code>.
        </p>
      </>
    )}
  </Panel>
);

function Clients({ target }: { target: Target }) {
  const client = CLIENTS.find(({ id }) => id === params.value['client']) ?? CLIENTS[0];
  const snippet = client.write(target);
  return (
    <Panel title="2. Run your client">
      <Tabs
        label="Clients"
        tabs={CLIENTS.map(({ id, title }) => [
          title,
          link('connect', { client: id }),
          id === client.id,
        ])}
      />
      {snippet ? (
        <>
          <p class="muted">{client.summary}</p>
          {snippet.file && <File {...snippet.file} />}
          <Command text={snippet.command} />
        </>
      ) : (
        <Empty title="These lines need the default cluster and one of its HSMs">
          For a cluster of your own, install the client with{' '}
          <code>keyspan cloudhsm-client install</code>, and configure it as you would on AWS.
        </Empty>
      )}
    </Panel>
  );
}

const File = ({ name, text }: NonNullable<Snippet['file']>) => (
  <div class="file">
    <div class="file-head">
      <span class="mono">{name}</span>
      <CopyButton text={`${text}\n`} what={name} />
    </div>
    <CodeBlock label={name} text={text} />
  </div>
);
