/**
 * Writes keys and data objects to a token as fast as it can, until the test kills it. Prints the
 * kind, name and proof of each acknowledged object on one line. Argument: directory.
 */
import { createHash, randomBytes } from 'node:crypto';
import { writeSync } from 'node:fs';
import { proveKey } from '../../../dist/hsm/token/cryptography/mac.js';
import { findMaskingKeys } from '../../../dist/hsm/token/keys/masking-keys.js';
import { createData } from '../../../dist/hsm/token/objects.js';
import { loadModuleProfile, quarantineTornFiles } from '../../../dist/hsm/token/softhsm.js';
import { Token } from '../../../dist/hsm/token/token.js';
import {
  generateSessionKey,
  unwrapToToken,
  wrapKey,
} from '../../../dist/hsm/token/keys/wrapping.js';

const [directory] = process.argv.slice(2);
quarantineTornFiles(directory);
const token = Token.open({ profile: loadModuleProfile(), directory });
token.loginUser(Buffer.from('user-pin'));
const { wrap } = findMaskingKeys(token);
for (;;) {
  const name = randomBytes(16).toString('hex');
  const record = Buffer.concat([Buffer.from([1]), Buffer.from(name), Buffer.alloc(3000, 7)]);
  const key = generateSessionKey(token);
  const handle = unwrapToToken(token, wrap, wrapKey(token, wrap, key), {
    recordBytes: record,
    label: name,
  });
  writeSync(1, `key ${name} ${proveKey(token, handle, name).toString('hex')}\n`);
  const value = randomBytes(2000);
  createData(token, { application: 'writer', label: name, value });
  writeSync(1, `data ${name} ${createHash('sha256').update(value).digest('hex')}\n`);
}
