import { useState } from 'preact/hooks';
import { tryOr } from '../../../core/fallback.js';
import type { KeyDetails } from '../../../protocol/keyspan/key-actions.js';
import { ActionButton } from '../components/action-button.js';
import {
  Choice,
  TextArea,
  TextField,
  useChoice,
  useField,
  useUnsavedField,
} from '../components/fields.js';
import { FormButtons } from '../components/form-buttons.js';
import { PairsField } from '../components/pairs-field.js';
import { Panel } from '../components/layout.js';
import { usePrincipals } from '../state/principals.js';
import { Mark } from '../components/status.js';
import { blameFields, type Action } from '../state/actions.js';
import { callerAt, kmsAction } from '../state/callers.js';
import { parsePairs, plural, toBase64 } from '../state/format.js';

/** A pair of KMS actions, and the names of their fields. */
type Trial = readonly [
  forward: string,
  backward: string,
  input: string,
  output: string,
  algorithm: string,
];

const TRIALS: Readonly<Record<string, Trial>> = {
  ENCRYPT_DECRYPT: ['Encrypt', 'Decrypt', 'Plaintext', 'CiphertextBlob', 'EncryptionAlgorithm'],
  SIGN_VERIFY: ['Sign', 'Verify', 'Message', 'Signature', 'SigningAlgorithm'],
  GENERATE_VERIFY_MAC: ['GenerateMac', 'VerifyMac', 'Message', 'Mac', 'MacAlgorithm'],
};

type Result = Readonly<Record<string, string | undefined>>;

interface Inputs {
  readonly as: string;
  readonly algorithm: string;
  readonly context: string;
}

function buildRequest(
  key: KeyDetails,
  algorithmName: string,
  inputs: Inputs,
  action: string,
  fields: object,
) {
  const pairs = parsePairs(inputs.context);
  const context = pairs.length > 0 && { EncryptionContext: Object.fromEntries(pairs) };
  const how = isSymmetric(key) ? context : { [algorithmName]: inputs.algorithm };
  const params = { KeyId: key.id, ...fields, ...how };
  return kmsAction<Result>(action, params, callerAt(key, inputs.as));
}

const isSymmetric = ({ spec }: KeyDetails): boolean => spec === 'SYMMETRIC_DEFAULT';

export function TryKey({ details: key }: { details: KeyDetails }) {
  const [context, as, algorithm] = [useField(), useField(), useChoice(key.algorithms[0])];
  const suggestions = usePrincipals(key.account);
  const trial = TRIALS[key.usage];
  if (!trial) return <NoTrial usage={key.usage} />;
  const inputs = { as: as.value, algorithm: algorithm.value, context: context.value };
  const request = (action: string, fields: object) =>
    buildRequest(key, trial[4], inputs, action, fields);
  return (
    <Panel title="Try it" aside="Real requests, authorized and audited">
      <div class="fields">
        <TextField label="Caller" placeholder="the account's root" {...{ suggestions, ...as }} />
        {isSymmetric(key) ? (
          <PairsField label="Encryption context" placeholder="name=value" {...context} />
        ) : (
          <Choice label="Algorithm" choices={key.algorithms} {...algorithm} />
        )}
      </div>
      <RoundTrip trial={trial} request={request} basis={key.state + key.policy} />
    </Panel>
  );
}

function describePlaintext(base64: string): string {
  const bytes = Uint8Array.from(atob(base64), (character) => character.charCodeAt(0));
  const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });
  const binary = `Decrypted ${plural(bytes.length, 'byte')}, in base64: ${base64}`;
  return tryOr(() => `Decrypted: ${decoder.decode(bytes)}`, binary);
}

interface RoundTripProps {
  readonly trial: Trial;
  readonly request: (action: string, fields: object) => Action<Result>;
  /** what an answer depends on, besides its request */
  readonly basis: string;
}

function RoundTrip({ trial, request, basis }: RoundTripProps) {
  const [forward, backward, inputName, outputName] = trial;
  const [input, output] = [useUnsavedField('Hello, Keyspan'), useField()];
  const [outcome, setOutcome] = useState<{ readonly command: string; readonly text: string }>();
  const message = { [inputName]: toBase64(input.value) };
  const outputLabel = `${outputName}, in base64`;
  const unwrapped = output.value.replaceAll(/\s/g, '');
  const back = { ...(backward !== 'Decrypt' && message), [outputName]: unwrapped };
  const mismatch = [
    outputLabel,
    'This was not made from that message with this key and algorithm.',
  ] as const;
  const check = blameFields(request(backward, back), {
    InvalidCiphertextException: [
      outputLabel,
      'This does not decrypt. It was changed, or has another encryption context or algorithm.',
    ],
    IncorrectKeyException: [outputLabel, 'This was encrypted with another key.'],
    KMSInvalidSignatureException: mismatch,
    KMSInvalidMacException: mismatch,
  });
  const forget = (): void => setOutcome(undefined);
  const checked = ({ Plaintext }: Result): void =>
    setOutcome({
      command: check.command + basis,
      text: Plaintext === undefined ? 'Valid' : describePlaintext(Plaintext),
    });
  return (
    <>
      <TextField label={inputName} {...input} />
      <TextArea label={outputLabel} rows={3} {...output} />
      <FormButtons key={basis}>
        <ActionButton
          class="primary"
          action={request(forward, message)}
          onStart={forget}
          onDone={(result) => output.onInput(result[outputName] ?? '')}
        >
          {forward}
        </ActionButton>
        <ActionButton
          action={check}
          onStart={forget}
          onDone={checked}
          blocked={output.value.trim() === '' && `Choose ${forward} first.`}
        >
          {backward}
        </ActionButton>
        {/* an outcome is shown only while the same request would produce it */}
        <span class="verbatim" role="status">
          {outcome?.command === check.command + basis && <Mark tone="yes">{outcome.text}</Mark>}
        </span>
      </FormButtons>
    </>
  );
}

const NoTrial = ({ usage }: { usage: string }) => (
  <Panel title="Try it">
    <p class="muted">
      A key for {usage} neither encrypts nor signs. Use it with <code>keyspan call</code>.
    </p>
  </Panel>
);
