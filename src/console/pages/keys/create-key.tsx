import { ActionForm } from '../components/action-button.js';
import { Choice, TextField, useField } from '../components/fields.js';
import { Panel } from '../components/layout.js';
import type { Action } from '../state/actions.js';
import { call } from '../state/api.js';
import { link } from '../state/route.js';
import { options } from '../state/shell-words.js';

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

function createKey(wanted: {
  usage: Usage;
  spec: string;
  alias: string;
  description: string;
}): Action<string> {
  const { usage, spec, alias, description } = wanted;
  const run = async (): Promise<string> => {
    const params = { KeySpec: spec, KeyUsage: USAGES[usage][0], Description: description };
    const { KeyMetadata } = await call('KmsCall', { action: 'CreateKey', params });
    const { Arn } = KeyMetadata as { Arn: string };
    const naming = { AliasName: `alias/${alias.replace(/^alias\//, '')}`, TargetKeyId: Arn };
    if (alias) await call('KmsCall', { action: 'CreateAlias', params: naming });
    return Arn;
  };
  return { command: `keyspan key create${options({ spec, usage, alias, description })}`, run };
}

export function CreateKey() {
  const [usageField, specField, alias, description] = [
    useField('encrypt'),
    useField(),
    useField(),
    useField(),
  ];
  const usage = usageField.value as Usage;
  const specs = USAGES[usage][1].split(' ');
  const spec = specs.find((one) => one === specField.value) ?? specs[0] ?? '';
  // the alias is created second, so an invalid one would leave a key behind
  const isAliasValid = /^[\w/-]*$/.test(alias.value.trim());
  return (
    <Panel title="New key">
      <ActionForm
        submit="Create the key"
        action={createKey({
          usage,
          spec,
          alias: alias.value.trim(),
          description: description.value,
        })}
        blocked={!isAliasValid && 'An alias has only letters, digits and the characters / _ -'}
        onDone={(key) => (location.hash = link('keys', { key }))}
      >
        <div class="fields">
          <TextField label="Alias" placeholder="optional" {...alias} />
          <Choice label="Usage" choices={Object.keys(USAGES)} {...usageField} />
          <Choice label="Spec" choices={specs} {...specField} value={spec} />
          <TextField label="Description" placeholder="optional" {...description} />
        </div>
      </ActionForm>
    </Panel>
  );
}
