import type { ComponentChildren } from 'preact';
import { printableName } from '../../../core/text/printable-text.js';
import type { ObjectDetails } from '../../../protocol/console/object-views.js';
import type { MaterialSummary } from '../../../protocol/keyspan/key-actions.js';
import { Finding } from '../components/key-troubles.js';
import { Details, ErrorNotice, Notice, Page, Panel } from '../components/layout.js';
import { isUnknown, NotFound } from '../components/not-found.js';
import { Status } from '../components/status.js';
import { ProxyState, ProxyTrouble } from '../key-stores/proxy.js';
import { listHsmColumns } from '../keys/materials.js';
import { formatDateTime, plural } from '../state/format.js';
import { useExchanges } from '../state/proxy-exchanges.js';
import { useQuery } from '../state/query.js';
import { link } from '../state/route.js';

/** An object, and each key on which reading it depends. */
export function KeyChain({ bucket, name }: { bucket: string; name: string }) {
  const { data, error } = useQuery('ObjectShow', { bucket, key: name });
  const list = <a href={link('objects', { bucket })}>All objects of {printableName(bucket)}</a>;
  if (isUnknown(error))
    return <NotFound noun="object" name={`s3://${bucket}/${name}`} list={list} />;
  return (
    <Page title={printableName(name)} summary={list}>
      <ErrorNotice error={error} />
      {data && (
        <ol class="key-chain" aria-label="Chain of keys">
          <Link title="Object" aside={data.encryption}>
            <Details
              items={[
                ['Size', plural(data.size, 'byte')],
                ['Written', `${formatDateTime(data.modifiedMs)} UTC`],
                ['Version', data.versionId && <code>{data.versionId}</code>],
                [
                  data.files > 1 ? `First of ${data.files} files` : 'File',
                  <code>{data.path}</code>,
                ],
              ]}
            />
          </Link>
          <Link
            relation="is encrypted with"
            title="Data key"
            aside="AES-256-GCM, only for this object"
          >
            <Encrypted base64={data.encryptedDataKey} />
          </Link>
          <Protection details={data} />
        </ol>
      )}
    </Page>
  );
}

const UNDER = 'which is encrypted under';

const Link = (props: {
  /** how the link above depends on this one */
  relation?: string;
  title: string;
  aside?: ComponentChildren;
  children: ComponentChildren;
}) => (
  <li>
    {props.relation && <p class="relation muted">{props.relation}</p>}
    <Panel title={props.title} aside={props.aside}>
      {props.children}
    </Panel>
  </li>
);

const Encrypted = ({ base64 }: { base64: string }) => (
  <Details items={[['Stored as', <code title={base64}>…{base64.slice(-44)}</code>]]} />
);

function Protection({ details: { encryption, keyArn, kms } }: { details: ObjectDetails }) {
  if (keyArn && kms) return <KmsLinks keyArn={keyArn} kms={kms} />;
  return encryption === 'SSE-C' ? (
    <Link relation={UNDER} title="Customer's key">
      The client sends it with each request. Keyspan keeps only a salted HMAC of it, so nobody can
      read the object without that key.
    </Link>
  ) : (
    <Link relation={UNDER} title="Installation key">
      This key is in Keyspan's home and stands for the key that S3 manages. Neither KMS nor an HSM
      is involved.
    </Link>
  );
}

function KmsLinks({ keyArn, kms }: { keyArn: string; kms: NonNullable<ObjectDetails['kms']> }) {
  const { data: key, error } = useQuery('KeyShow', { key: keyArn });
  const material = key?.materials.find(({ id }) => id === kms.materialId);
  const context = Object.entries(kms.context).map(([name, value]) => (
    <div key={name}>
      <code>
        {name}={value}
      </code>
    </div>
  ));
  const use = material?.current ? 'current' : 'not the current one';
  return (
    <>
      {kms.encryptedBucketKey && (
        <Link relation={UNDER} title="Bucket key" aside="Shared with other objects of the bucket">
          <Encrypted base64={kms.encryptedBucketKey} />
        </Link>
      )}
      <Link
        relation={UNDER}
        title="KMS key"
        aside={key && <Status state={key.state} isBroken={key.trouble !== undefined} />}
      >
        <Details
          items={[
            ['Key', <a href={link('keys', { key: keyArn })}>{key?.aliases[0] ?? keyArn}</a>],
            ['Material', material && `${material.id.slice(0, 12)}… (${use})`],
            ['Encryption context', context],
          ]}
        />
        {error?.code === 'NotFoundException' ? (
          <Notice tone="warn">The key no longer exists, so nobody can read the object.</Notice>
        ) : (
          <ErrorNotice error={error} />
        )}
        {key?.trouble && <Finding tone="bad" title={key.trouble.reason} remedy={key.trouble} />}
        {key && key.state !== 'Enabled' && (
          <Notice tone="warn">Nobody can read the object while its key is in this state.</Notice>
        )}
      </Link>
      {material && (
        <Link
          relation={
            key?.externalKey
              ? 'which encrypts twice: first with a key on'
              : 'whose material is held by'
          }
          title="HSMs"
          aside={<code>{material.vault}</code>}
        >
          <Copies material={material} keyStore={key?.keyStore} />
        </Link>
      )}
      {key?.externalKey && <ExternalLink id={key.keyStore ?? ''} externalKey={key.externalKey} />}
    </>
  );
}

function Copies({
  material,
  keyStore,
}: {
  material: MaterialSummary;
  keyStore: string | undefined;
}) {
  const columns = listHsmColumns([material]);
  if (columns.length === 0) {
    return (
      <p>
        No HSM that is in service holds the material.{' '}
        {keyStore && <a href={link('key-stores', { id: keyStore })}>Open the key store</a>}
      </p>
    );
  }
  return (
    <ul class="copies">
      {columns.map(({ title, heading, cell }) => (
        <li key={title}>
          {heading} {cell(material)}
        </li>
      ))}
    </ul>
  );
}

function ExternalLink({ id, externalKey }: { id: string; externalKey: string }) {
  useExchanges(id);
  const store = useQuery('KeyStoreList', {}).data?.stores.find((one) => one.id === id);
  const isCutOff = store && (store.state !== 'CONNECTED' || store.health?.state === 'UNAVAILABLE');
  return (
    <Link
      relation="and then, outside KMS, with the"
      title="External key"
      aside={store && <ProxyState store={store} />}
    >
      <Details
        items={[
          ['Key', <code>{externalKey}</code>],
          [
            'Key store',
            <a href={link('key-stores', { id })}>{printableName(store?.name ?? id)}</a>,
          ],
          ['XKS proxy', store && <code>{store.proxy}</code>],
        ]}
      />
      {store && <ProxyTrouble store={store} />}
      {isCutOff && <Notice tone="warn">Nobody can read the object without this key.</Notice>}
    </Link>
  );
}
