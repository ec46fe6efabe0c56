// Real programs that a drill advises, and their twins that follow the advice word for word.
// @module-tag python
import { expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { quoteForScript } from '../../../src/core/text/shell-words.js';
import { FAILURES } from '../../../src/verdicts/drill/failures.js';
import { drill } from '../../support/faults/drill-command.js';
import { PYTHON } from '../../support/faults/python-application.js';
import { MANY_STEPS } from '../../support/step.js';
import { writeProgram } from '../../support/verdicts/kms-program.js';

const toScript = (words: readonly string[]): string => words.map(quoteForScript).join(' ');
const quoteAdvice = (pattern: RegExp): string => pattern.exec(FAILURES['kms-hangs'].advice)![0];

const inJavaScript = (settings: string): string[] =>
  writeProgram(`await new sdk.KMS({ ${settings} }).generateRandom({ NumberOfBytes: 1 });`);

const inPython = (settings: string): string[] => [
  PYTHON,
  '-c',
  `import os, boto3, botocore.config
kms = boto3.client('kms', endpoint_url=os.environ['AWS_ENDPOINT_URL'], ${settings})
kms.generate_random(NumberOfBytes=1)`,
];

test.each([
  ["JavaScript's", 'passed', () => inJavaScript(quoteAdvice(/requestHandler: {.*?}/))],
  ["half of JavaScript's", 'hung', () => inJavaScript('requestHandler: { requestTimeout: 5000 }')],
  ["boto3's", 'passed', () => inPython(quoteAdvice(/config=.*?\)/))],
])('with %s settings for a time limit, the row has %s', MANY_STEPS, async (_, result, write) => {
  const { report, stdout } = await drill('--only kms-hangs --duration 10', toScript(write()));
  expect(report.rows, stdout).toMatchObject([{ result }]);
});

/** Creates its key once, and opens a new session after each error. */
const writeSigner = ({ isToken }: { isToken: boolean }): string[] =>
  writeProgram(`const p = require(${JSON.stringify(packageFile('node_modules/pkcs11js'))});
    const hsm = new p.PKCS11();
    hsm.load(process.env.KEYSPAN_PKCS11_MODULE);
    hsm.C_Initialize();
    const set = (name, value) => ({ type: p['CKA_' + name], value });
    function connect() {
      const [slot] = hsm.C_GetSlotList(true);
      const opened = hsm.C_OpenSession(slot, p.CKF_SERIAL_SESSION | p.CKF_RW_SESSION);
      try { hsm.C_Login(opened, p.CKU_USER, '1234'); } catch {}
      return opened;
    }
    let session = connect();
    const template = [set('LABEL', 'mac'), set('TOKEN', ${isToken}), set('SIGN', true)];
    const mechanism = { mechanism: p.CKM_GENERIC_SECRET_KEY_GEN };
    let key = hsm.C_GenerateKey(session, mechanism, [...template, set('VALUE_LEN', 32)]);
    for (let left = 8; ; left -= 1) {
      try {
        hsm.C_SignInit(session, { mechanism: p.CKM_SHA256_HMAC }, key);
        return hsm.C_Sign(session, Buffer.from('text'), Buffer.alloc(32));
      } catch (error) {
        if (left === 0) throw error;
      }
      session = connect();
      hsm.C_FindObjectsInit(session, [set('LABEL', 'mac')]);
      key = hsm.C_FindObjects(session, 1)[0] ?? key;
      hsm.C_FindObjectsFinal(session);
    }`);

test('a program that retries with a lost session key needs a token key', MANY_STEPS, async () => {
  const options = '--token test:1234 --only session-lost --call C_Sign';
  const { code, stdout } = await drill(options, toScript(writeSigner({ isToken: false })));
  expect(code).toBe(1);
  expect(stdout).toMatch(/Fix: +The error that lasts is CKR_\w+_HANDLE_INVALID.* Use token keys/);
  expect((await drill(options, toScript(writeSigner({ isToken: true })))).code).toBe(0);
});
