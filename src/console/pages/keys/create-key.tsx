import {
  ALIAS_RULE,
  createNamedKey,
  toAliasName,
  type KeyCreator,
} from '../../../protocol/aws/key-creation.js';
import type { KeySpec } from '../../../protocol/aws/kms-fields.js';
import type { CallKms, KmsJsonParams } from '../../../protocol/aws/kms-json.js';
import type { KeyStoreSummary } from '../../../protocol/keyspan/key-stores.js';
import { ActionForm } from '../components/action-button.js';
import { Choice, TextField, useField } from '../components/fields.js';
import { Panel } from '../components/layout.js';
import type { Action } from '../state/actions.js';
import { call } from '../state/api.js';
import { callerAt } from '../state/callers.js';
import { link } from '../state/route.js';
import { formatOptions, sh } from '../../../core/text/shell-words.js';

/** The words of `keyspan key create --usage`, with KMS's names and the specs that go with them. */
const USAGES = {
  encrypt: ['ENCRYPT_DECRYPT', 'SYMMETRIC_DEFAULT RSA_2048 RSA_3072 RSA_4096'],
  sign: [
    'SIGN_VERIFY',
    'ECC_NIST_P256 ECC_NIST_P384 ECC_NIST_P521 ECC_SECG_P256K1 ECC_NIST_EDWARDS25519 ' +
      'RSA_2048 RSA_3072 RSA_4096 ML_DSA_44 ML_DSA_65 ML_DSA_87',
  ],
  mac: ['GENERATE_VERIFY_MAC', 'HMAC_256 HMAC_224 HMAC_384 HMAC_512'],
  agree: ['KEY_AGREEMENT', 'ECC_NIST_P256 ECC_NIST_P384 ECC_NIST_P521'],
} as const;
type Usage = keyof typeof USAGES;

interface Wanted {
  readonly usage: Usage;
  readonly spec: string;
  /** begins with `alias/` */
  readonly alias: string | undefined;
  readonly description: string;
  readonly store: KeyStoreSummary | undefined;
  readonly xksKey: string;
}

/** Returns the ARN of the new key. */
function createKey({ usage, spec, alias, description, store, xksKey }: Wanted): Action<string> {
  const caller = store ? callerAt(store) : {};
  const params: KmsJsonParams<'CreateKey'> = {
    KeySpec: spec as KeySpec,
    KeyUsage: USAGES[usage][0],
    Description: description,
    CustomKeyStoreId: store?.id,
    Origin: store && (store.proxy ? 'EXTERNAL_KEY_STORE' : 'AWS_CLOUDHSM'),
    XksKeyId: xksKey || undefined,
  };
  const creator: KeyCreator = {
    callKms: ((action, fields) =>
      call('KmsCall', { action, params: fields, ...caller })) as CallKms,
    findKey: (key) => call('KeyShow', { key, account: store?.account, region: store?.region }),
  };
  const command = store
    ? sh`keyspan key create --key-store ${store.id}` + formatOptions({ 'xks-key': xksKey })
    : sh`keyspan key create` + formatOptions({ spec, usage });
  return {
    command: command + formatOptions({ alias, description, ...caller }),
    run: () => createNamedKey(creator, params, alias ? [alias] : []),
  };
}

/** @param props.store creates the key there. Such a key is always a symmetric encryption key. */
export function CreateKey({ store }: { store?: KeyStoreSummary }) {
  const usageField = useField('encrypt');
  const [aliasField, description, xksKey] = [useField(), useField(), useField()];
  const usage = usageField.value as Usage;
  const specs = USAGES[usage][1].split(' ');
  const spec = useField(specs[0]);
  const typed = aliasField.value.trim();
  const alias = toAliasName(typed);
  const wanted = { usage, spec: spec.value, alias, description: description.value, store };
  return (
    <Panel title="New key">
      <ActionForm
        submit="Create the key"
        action={createKey({ ...wanted, xksKey: xksKey.value.trim() })}
        blocked={typed !== '' && !alias && `An alias must be ${ALIAS_RULE}.`}
        onDone={(key) => (location.hash = link('keys', { key }))}
      >
        <div class="fields">
          <TextField label="Alias" placeholder="optional" {...aliasField} />
          {!store && <Choice label="Usage" choices={Object.keys(USAGES)} {...usageField} />}
          {!store && (
            <Choice label="Spec" choices={specs} whyNot="does not fit this usage" {...spec} />
          )}
          {store?.proxy && <TextField label="Id of the external key" required {...xksKey} />}
          <TextField label="Description" placeholder="optional" {...description} />
        </div>
      </ActionForm>
    </Panel>
  );
}
