// Finds what a cluster in FIPS mode refuses in an operation. Pure.
import { CKM } from '../../../core/pkcs11.js';
import { HASHES } from '../../../core/cryptography/hashes.js';
import type { Detail, Detectors } from '../../../protocol/rules/cloudhsm-rules.js';
import { describeWeakHash } from '../../../protocol/rules/fips.js';
import type { MechanismInfo } from '../../../protocol/p11/mechanism-table.js';
import type { MechanismUse } from '../../../protocol/p11/mechanism-uses.js';
import { nameMechanism } from '../../../protocol/p11/names.js';

interface Use {
  readonly info: MechanismInfo;
  readonly use: MechanismUse;
}

const describeUse = ({ info, use }: Use): Detail => ({
  kind: 'mechanism',
  rv: use === 'DECRYPT' ? 'ENCRYPTED_DATA_INVALID' : 'FUNCTION_FAILED',
  subject: `${nameMechanism(info.type)} to ${use.toLowerCase()}`,
});

export const FIPS_USE_DETECTORS: Detectors<Use> = {
  'fips-ed25519': (one) => one.info.family === 'edwards' && describeUse(one),
  'fips-des3': (one) => one.info.family === 'des3' && one.use !== 'DECRYPT' && describeUse(one),
  'fips-rsa-pkcs': (one) =>
    one.info.type === CKM.RSA_PKCS && !['SIGN', 'VERIFY'].includes(one.use) && describeUse(one),
};

interface Signing {
  readonly info: MechanismInfo;
  /** the length of the data, which for CKM_ECDSA is the hash */
  readonly inputBytes: number;
  readonly signatureBytes: number;
}

export const SIGNING_DETECTORS: Detectors<Signing> = {
  'fips-weak-hash': ({ info: { family, hash }, inputBytes, signatureBytes }) => {
    const hashBytes = hash ? HASHES[hash].bytes : inputBytes;
    return family === 'ec' && describeWeakHash({ hashBytes, keyBytes: signatureBytes / 2 });
  },
};
