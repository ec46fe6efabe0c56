// Commands that examine any PKCS #11 module.
import { resolve } from 'node:path';
import { KeyspanError } from '../../core/errors.js';
import { isClusterId } from '../../core/ids.js';
import { readVariable } from '../../core/processes/environment.js';
import { findHome } from '../../home/find-home.js';
import { findInheritedHome } from '../../home/inherited-home.js';
import type { ShowQuestion } from '../../core/pkcs11-libraries/module-report.js';
import { reachesStandardOutput, writeOutputFile } from '../../terminal/file-target.js';
import type { SharedOptions } from '../../terminal/global-options.js';
import { examine } from './examination.js';
import { moduleText } from './module-text.js';
import { applicationSocket } from '../../native-files/client-module.js';
import { applicationModule } from '../../native-files/own-module.js';
import { probe, type ProbeOptions } from './probe.js';
import { EXIT, note, print, printJson } from '../../terminal/output.js';

export async function pkcs11Show(
  options: SharedOptions & {
    readonly module?: string;
    readonly pin?: string;
    readonly token?: string;
  },
): Promise<number> {
  const isOwn = options.module === undefined;
  const library = isOwn ? (await applicationModule()).path : resolve(options.module);
  const hasOtherPin = options.home !== undefined && findInheritedHome(findHome(options.home));
  const report = await examine(
    {
      kind: 'show',
      library,
      // do not send Keyspan's PIN to another module or home, which would count a failed login
      ...(isOwn && !hasOtherPin && options.pin === undefined
        ? loginFromEnvironment(options.token)
        : { pin: options.pin, token: options.token }),
    },
    isOwn ? chooseSocket(options.home) : {},
  );
  if (options.json) printJson(report);
  else print(moduleText(report));
  return EXIT.ok;
}

/** Returns the variables that lead the module to the daemon. `--home` overrides the shell's. */
function chooseSocket(home: string | undefined): Record<string, string> {
  if (home !== undefined) {
    return { KEYSPAN_PKCS11_SOCKET: applicationSocket(findHome(home)), KEYSPAN_PKCS11_ADDRESS: '' };
  }
  const socket = readVariable('KEYSPAN_PKCS11_SOCKET') ?? applicationSocket(findHome());
  return { KEYSPAN_PKCS11_SOCKET: socket };
}

/** KEYSPAN_P11_PIN is for KEYSPAN_P11_TOKEN, but an HSM user may exist in several clusters. */
function loginFromEnvironment(chosen: string | undefined): Pick<ShowQuestion, 'pin' | 'token'> {
  const [pin, named] = [readVariable('KEYSPAN_P11_PIN'), readVariable('KEYSPAN_P11_TOKEN')];
  if (chosen === undefined) return { pin, token: pin && named };
  const mayFit = named === undefined || named === chosen || isClusterId(chosen);
  return { pin: mayFit ? pin : undefined, token: chosen };
}

export async function pkcs11Probe(
  options: SharedOptions & ProbeOptions & { readonly path: string; readonly out?: string },
): Promise<number> {
  const library = options.path;
  const { profile, problems } = await probe(resolve(library), options);
  if (problems.length > 0) {
    for (const problem of problems) note(problem);
    throw new KeyspanError('KeyspanRefused', `${library} cannot be used as an HSM backend.`);
  }
  const { out } = options;
  if (out === undefined || reachesStandardOutput(out)) printJson(profile);
  else {
    const text = `${JSON.stringify(profile, null, 2)}\n`;
    writeOutputFile(out, text);
    print(`To use it as the HSM backend, set KEYSPAN_HSM_MODULE=${resolve(out)}`);
  }
  return EXIT.ok;
}
