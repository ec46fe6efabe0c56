// @module-tag long
import { expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { inShell } from '../../support/daemon/shell.js';
import { currentPython } from '../../support/programs/current-python.js';
import { INSTALL_TIMEOUT_MS } from '../../support/programs/installed-programs.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const SCRIPT = packageFile('test/core/cryptography/strict-parsers.py');

test(
  "Python's cryptography reads the keys, certificates and signatures that leave Keyspan",
  async () => {
    const { stdout, stderr } = await inShell(
      'keyspan run --cloudhsm --hsms 2 --xks-port 0 -- ' +
        '"$PYTHON" "$SCRIPT" "$node" "$program" && echo passed',
      {
        env: { PYTHON: currentPython(), SCRIPT, AWS_EC2_METADATA_DISABLED: 'true' },
        cwd: temporaryDirectory(),
      },
    );
    expect(stderr).not.toContain('Traceback');
    expect(stdout.split('\n')).toEqual(
      expect.arrayContaining([
        'data key pair ECC_NIST_P256',
        'data key pair ML_DSA_87',
        'data key pair RSA_3072',
        'CERTIFICATE AWS endpoint',
        'CERTIFICATE ENI',
        'CERTIFICATE XKS proxy',
        'CERTIFICATE REQUEST ClusterCsr',
        'CERTIFICATE HsmCertificate',
        'CERTIFICATE ClusterCertificate',
        'CERTIFICATE attestation-root.pem',
        'PRIVATE KEY root.key',
        'passed',
      ]),
    );
  },
  INSTALL_TIMEOUT_MS,
);
