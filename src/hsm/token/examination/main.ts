// A separate process that examines a PKCS #11 module, because the module may crash or hang. It
// reads a request from standard input and writes messages to descriptor 3.
import { readFileSync, writeSync } from 'node:fs';
import type {
  ModuleMessage,
  ModuleQuestion,
} from '../../../core/pkcs11-libraries/module-report.js';
import { ckrName } from '../../../core/pkcs11.js';
import { extractCkr } from '../ckr.js';
import { loadCryptoki, type Cryptoki } from '../cryptoki.js';
import { readModule } from './contents.js';
import { probeModule, tryGcmWithoutData } from './suitability.js';

const MESSAGES = 3;

const sendMessage = (message: ModuleMessage): void =>
  void writeSync(MESSAGES, `${JSON.stringify(message)}\n`);

/** the last call that failed; cleanup calls may follow it */
let failed = '';

/** Wraps the module so that each call is reported before it is made. */
function traced(cryptoki: Cryptoki): Cryptoki {
  let last = '';
  return new Proxy(cryptoki, {
    get(target, name: keyof Cryptoki) {
      const member: unknown = target[name];
      if (typeof member !== 'function') return member;
      return (...args: unknown[]): unknown => {
        if (name !== last) sendMessage({ call: (last = name) });
        try {
          return Reflect.apply(member, target, args);
        } catch (error) {
          failed = name;
          throw error;
        }
      };
    },
  });
}

const examine = (question: ModuleQuestion): unknown => {
  sendMessage({ call: 'dlopen' });
  const cryptoki = traced(loadCryptoki(question.library));
  if (question.kind === 'gcm') return tryGcmWithoutData(cryptoki, question);
  return question.kind === 'show'
    ? readModule(cryptoki, question)
    : probeModule(cryptoki, question);
};

try {
  sendMessage({ report: examine(JSON.parse(readFileSync(0, 'utf8')) as ModuleQuestion) });
} catch (error) {
  const code = extractCkr(error);
  const { message, cause } = error as Error;
  // the loader's error is more informative than ours
  const refusal = cause instanceof Error ? `it cannot be loaded: ${cause.message}` : message;
  sendMessage(code === undefined ? { refusal } : { failed, returned: ckrName(code) });
  process.exitCode = 1;
}
