import { describe, expect, test } from 'vitest';
import { requireState, requireUsage } from '../../../../src/aws/kms/keys/key.js';
import { getDeclaration } from '../../../../src/aws/kms/action-table.js';
import { KMS_ACTIONS, type KmsAction } from '../../../../src/protocol/aws/kms.js';
import { KEY_STATES, type KeyState } from '../../../../src/protocol/aws/kms-fields.js';

const arn = 'arn:aws:kms:eu-central-1:111122223333:key/1234abcd-12ab-34cd-56ef-1234567890ab';

/** The outcome of an action in a key state: the exception and its message, or `ok`. */
function answer(state: KeyState, action: KmsAction): string {
  try {
    requireState({ arn, state }, getDeclaration(action));
    return 'ok';
  } catch (error) {
    const { code, message } = error as { code: string; message: string };
    expect(message.startsWith(`${arn} `)).toBe(true);
    return `${code} ${message.slice(arn.length + 1)}`;
  }
}

const INVALID = 'KMSInvalidStateException';
const CREATING = `${INVALID} is creating.`;
const DISABLED = 'DisabledException is disabled.';
const DELETION = `${INVALID} is pending deletion.`;
const IMPORT = `${INVALID} is pending import.`;
const REPLICAS = `${INVALID} is pending replica deletion.`;
const UNAVAILABLE = `${INVALID} is unavailable.`;
const UPDATING = `${INVALID} is updating.`;
const NOT_DELETION = `${INVALID} is not pending deletion.`;

/**
 * One cell for each state, in this order: Creating, Enabled, Disabled, PendingDeletion,
 * PendingImport, PendingReplicaDeletion, Unavailable, Updating.
 */
const USE = [CREATING, 'ok', DISABLED, DELETION, IMPORT, REPLICAS, UNAVAILABLE, 'ok'];
const SWITCH = [CREATING, 'ok', 'ok', DELETION, IMPORT, REPLICAS, 'ok', UPDATING];
const ATTACH = ['ok', 'ok', 'ok', DELETION, 'ok', REPLICAS, 'ok', 'ok'];
const DELETE = ['ok', 'ok', 'ok', DELETION, 'ok', REPLICAS, 'ok', UPDATING];
/**
 * a key that is waiting for its material or its key store has already been refused because of its
 * origin
 */
const ROTATION = [CREATING, 'ok', DISABLED, DELETION, 'ok', REPLICAS, 'ok', 'ok'];
const BRING_IN = [CREATING, 'ok', 'ok', DELETION, 'ok', REPLICAS, 'ok', 'ok'];
const REPLICATE = [CREATING, 'ok', DISABLED, DELETION, IMPORT, REPLICAS, 'ok', UPDATING];
const MOVE = [CREATING, 'ok', DISABLED, DELETION, IMPORT, REPLICAS, 'ok', 'ok'];

const TABLE: readonly (readonly [KmsAction, readonly string[]])[] = [
  [
    'CancelKeyDeletion',
    [
      NOT_DELETION,
      NOT_DELETION,
      NOT_DELETION,
      'ok',
      NOT_DELETION,
      'ok',
      NOT_DELETION,
      NOT_DELETION,
    ],
  ],
  ['CreateAlias', ATTACH],
  ['CreateGrant', [CREATING, 'ok', DISABLED, DELETION, IMPORT, REPLICAS, 'ok', 'ok']],
  ['Decapsulate', USE],
  ['Decrypt', USE],
  ['DeriveSharedSecret', USE],
  ['DisableKey', SWITCH],
  ['DisableKeyRotation', ROTATION],
  ['EnableKey', SWITCH],
  ['EnableKeyRotation', ROTATION],
  ['Encapsulate', USE],
  ['Encrypt', USE],
  ['GenerateDataKey', USE],
  ['GenerateDataKeyPair', USE],
  ['GenerateDataKeyPairWithoutPlaintext', USE],
  ['GenerateDataKeyWithoutPlaintext', USE],
  ['GenerateMac', USE],
  ['GetParametersForImport', BRING_IN],
  ['GetPublicKey', [CREATING, 'ok', 'ok', DELETION, IMPORT, REPLICAS, 'ok', 'ok']],
  ['ImportKeyMaterial', BRING_IN],
  ['ReEncrypt', USE],
  ['ReplicateKey', REPLICATE],
  ['RotateKeyOnDemand', USE],
  ['ScheduleKeyDeletion', DELETE],
  ['Sign', USE],
  ['TagResource', ATTACH],
  ['UntagResource', ATTACH],
  ['UpdateAlias', ATTACH],
  ['UpdateKeyDescription', ATTACH],
  ['UpdatePrimaryRegion', MOVE],
  ['Verify', USE],
  ['VerifyMac', USE],
];

describe("key states refuse actions as in AWS's table", () => {
  test.each(TABLE)('%s', (action, cells) => {
    const order = [
      'Creating',
      'Enabled',
      'Disabled',
      'PendingDeletion',
      'PendingImport',
      'PendingReplicaDeletion',
      'Unavailable',
      'Updating',
    ] as const;
    expect(order).toEqual(KEY_STATES);
    expect(order.map((state) => answer(state, action))).toEqual(cells);
  });

  test('no action is left out', () => {
    const actions = Object.keys(KMS_ACTIONS) as KmsAction[];
    const stateful = actions.filter((action) => getDeclaration(action).states !== 'any');
    expect(TABLE.map(([action]) => action)).toEqual(stateful);
  });
});

describe('requireUsage', () => {
  test('accepts the matching usage', () => {
    requireUsage({ arn, usage: 'ENCRYPT_DECRYPT' }, 'ENCRYPT_DECRYPT', 'Encrypt');
  });

  test("refuses another usage with AWS's message", () => {
    expect(() => requireUsage({ arn, usage: 'SIGN_VERIFY' }, 'ENCRYPT_DECRYPT', 'Encrypt')).toThrow(
      expect.objectContaining({
        code: 'InvalidKeyUsageException',
        message: `${arn} key usage is SIGN_VERIFY which is not valid for Encrypt.`,
      }),
    );
  });
});
