// Tests on a new token whether a PKCS #11 module has what HSMs need (src/hsm/token/DESIGN.md).
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { asBuffer } from '../../../core/bytes.js';
import { KeyspanError } from '../../../core/errors.js';
import { CKA, CKF, CKK, CKM, CKO, CKR, CKU, ckrName } from '../../../core/pkcs11.js';
import { readModuleProfile } from '../../../core/pkcs11-libraries/module-profile.js';
import type {
  GcmQuestion,
  ProbeQuestion,
  ProbeReport,
} from '../../../core/pkcs11-libraries/module-report.js';
import { extractCkr } from '../ckr.js';
import { PARAMS, type Cryptoki, type Handle, type NativeTemplate } from '../cryptoki.js';
import { prepareTokenDirectory } from '../softhsm.js';
import { initialize } from './contents.js';

/** the PIN that opencryptoki requires for a new token; other modules accept any */
const SO_PIN = '87654321';
const PIN = '12345678';
const LABEL_BYTES = 32;
const GCM_IV_BYTES = 12;
const GCM_TAG_BITS = 128;

/** Creates a token and runs the checks on it. */
export function probeModule(cryptoki: Cryptoki, question: ProbeQuestion): ProbeReport {
  initialize({ initialize: (options) => cryptoki.C_Initialize(options) });
  try {
    const { libraryDescription, manufacturerID } = cryptoki.C_GetInfo();
    const slot = createToken(cryptoki, question.slot);
    const trial = new Trial(cryptoki, slot);
    const missing = missingMechanisms(cryptoki.C_GetMechanismList(slot), question.mechanisms);
    const failed = CHECKS.flatMap(([need, check]) => listProblems(need, () => check(trial)));
    return {
      description: libraryDescription.trim(),
      manufacturer: manufacturerID.trim(),
      problems: [...missing, ...failed],
      gcmFailures: trial.gcmFailures(),
    };
  } finally {
    cryptoki.C_Finalize();
  }
}

export function tryGcmWithoutData(cryptoki: Cryptoki, { directory }: GcmQuestion): true {
  const { variable, file } = readModuleProfile().configuration;
  prepareTokenDirectory(directory);
  process.env[variable] = join(directory, file);
  initialize({ initialize: (options) => cryptoki.C_Initialize(options) });
  const trial = new Trial(cryptoki, createToken(cryptoki, undefined));
  trial.gcm('Encrypt', trial.aes(), Buffer.from('an order of ten'), Buffer.alloc(0));
  cryptoki.C_Finalize();
  return true;
}

const missingMechanisms = (present: readonly number[], needed: readonly string[]): string[] =>
  needed
    .filter((name) => !present.includes(CKM[name as keyof typeof CKM]))
    .map((name) => `it lacks CKM_${name}`);

/** @throws KeyspanError KeyspanRefused for a slot whose token is in use */
function createToken(cryptoki: Cryptoki, wanted: number | undefined): Handle {
  const isEmpty = (slot: Handle): boolean =>
    (cryptoki.C_GetTokenInfo(slot).flags & CKF.TOKEN_INITIALIZED) === 0;
  const slots = cryptoki.C_GetSlotList(true);
  const chosen = slots.find((slot) =>
    wanted === undefined ? isEmpty(slot) : Number(slot.readBigUInt64LE()) === wanted,
  );
  if (!chosen || !isEmpty(chosen)) {
    const problem = wanted === undefined ? 'No slot has an' : `Slot ${wanted} has no`;
    const message = `${problem} empty token. Keyspan will not reinitialize a token that has keys.`;
    throw new KeyspanError('KeyspanRefused', message);
  }
  cryptoki.C_InitToken(chosen, SO_PIN, 'keyspan-probe'.padEnd(LABEL_BYTES));
  // the token may be in another slot now
  const slot = cryptoki.C_GetSlotList(true).find((one) => !isEmpty(one)) ?? chosen;
  const session = cryptoki.C_OpenSession(slot, CKF.SERIAL_SESSION | CKF.RW_SESSION);
  cryptoki.C_Login(session, CKU.SO, SO_PIN);
  cryptoki.C_InitPIN(session, PIN);
  cryptoki.C_Logout(session);
  cryptoki.C_CloseSession(session);
  return slot;
}

/** @returns what the call has thrown, or undefined if it has succeeded */
function catchError(call: () => unknown): unknown {
  try {
    call();
    return undefined;
  } catch (error) {
    return error;
  }
}

function listProblems(need: string, check: () => void): string[] {
  const error = catchError(check);
  if (error === undefined) return [];
  const code = extractCkr(error);
  return [`${need}: ${code === undefined ? (error as Error).message : ckrName(code)}`];
}

class Trial {
  readonly cryptoki: Cryptoki;
  readonly session: Handle;

  constructor(cryptoki: Cryptoki, slot: Handle) {
    this.cryptoki = cryptoki;
    this.session = cryptoki.C_OpenSession(slot, CKF.SERIAL_SESSION | CKF.RW_SESSION);
    cryptoki.C_Login(this.session, CKU.USER, PIN);
  }

  aes(more: NativeTemplate = []): Handle {
    const template = [
      { type: CKA.CLASS, value: CKO.SECRET_KEY },
      { type: CKA.KEY_TYPE, value: CKK.AES },
      { type: CKA.VALUE_LEN, value: 32 },
      ...['ENCRYPT', 'DECRYPT', 'WRAP', 'UNWRAP', 'EXTRACTABLE', 'SENSITIVE'].map((name) => ({
        type: CKA[name as 'ENCRYPT'],
        value: true,
      })),
      ...more,
    ];
    return this.cryptoki.C_GenerateKey(this.session, { mechanism: CKM.AES_KEY_GEN }, template);
  }

  /** What C_Decrypt returns for altered and shortened ciphertexts. */
  gcmFailures(): string[] {
    const codes = new Set<string>();
    catchError(() => {
      const key = this.aes();
      const sealed = this.gcm('Encrypt', key, Buffer.from('an order of ten'));
      const altered = Buffer.from(sealed);
      altered[0] = (altered[0] ?? 0) ^ 1;
      for (const wrong of [altered, sealed.subarray(0, 20), sealed.subarray(0, 8)]) {
        const code = extractCkr(catchError(() => this.gcm('Decrypt', key, wrong)));
        if (code !== undefined) codes.add(ckrName(code).slice('CKR_'.length));
      }
    });
    return [...codes].filter((code) => code in CKR);
  }

  gcm(what: 'Encrypt' | 'Decrypt', key: Handle, data: Buffer, aad = Buffer.from('probe')): Buffer {
    const session = this.cryptoki.C_OpenSession(
      this.cryptoki.C_GetSessionInfo(this.session).slotID,
      CKF.SERIAL_SESSION | CKF.RW_SESSION,
    );
    const parameter = {
      type: PARAMS.GCM,
      iv: Buffer.alloc(GCM_IV_BYTES, 7),
      ivBits: GCM_IV_BYTES * 8,
      aad,
      tagBits: GCM_TAG_BITS,
    };
    try {
      this.cryptoki[`C_${what}Init`](session, { mechanism: CKM.AES_GCM, parameter }, key);
      return this.cryptoki[`C_${what}`](session, data, Buffer.alloc(data.length + 32));
    } finally {
      this.cryptoki.C_CloseSession(session);
    }
  }
}

const CHECKS: readonly (readonly [need: string, check: (trial: Trial) => void])[] = [
  [
    'it must be possible to copy session keys to the token (C_CopyObject)',
    (trial) => {
      const key = trial.aes();
      const copy = trial.cryptoki.C_CopyObject(trial.session, key, [
        { type: CKA.TOKEN, value: true },
        { type: CKA.PRIVATE, value: true },
      ]);
      trial.cryptoki.C_DestroyObject(trial.session, copy);
    },
  ],
  [
    'it must be possible to wrap and unwrap keys with AES key wrap',
    (trial) => {
      const [wrapping, key] = [trial.aes(), trial.aes()];
      const mechanism = { mechanism: CKM.AES_KEY_WRAP_PAD };
      const wrapped = trial.cryptoki.C_WrapKey(
        trial.session,
        mechanism,
        wrapping,
        key,
        Buffer.alloc(64),
      );
      trial.cryptoki.C_UnwrapKey(trial.session, mechanism, wrapping, wrapped, [
        { type: CKA.CLASS, value: CKO.SECRET_KEY },
        { type: CKA.KEY_TYPE, value: CKK.AES },
      ]);
    },
  ],
  [
    'keys must be able to require a trusted wrapping key (CKA_WRAP_WITH_TRUSTED)',
    (trial) => {
      const key = trial.aes([{ type: CKA.WRAP_WITH_TRUSTED, value: true }]);
      const refusal = catchError(() =>
        trial.cryptoki.C_WrapKey(
          trial.session,
          { mechanism: CKM.AES_KEY_WRAP_PAD },
          trial.aes(),
          key,
          Buffer.alloc(64),
        ),
      );
      if (refusal === undefined) throw new Error('an untrusted key wrapped it');
    },
  ],
  [
    'it must be possible to store 4 KiB data objects, for key records',
    (trial) => {
      const value = asBuffer(randomBytes(4_096));
      trial.cryptoki.C_CreateObject(trial.session, [
        { type: CKA.CLASS, value: CKO.DATA },
        { type: CKA.TOKEN, value: true },
        { type: CKA.PRIVATE, value: true },
        { type: CKA.VALUE, value },
      ]);
    },
  ],
];
