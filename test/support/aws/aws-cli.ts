import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import type { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { inject } from 'vitest';
import { DEBIAN_AWS, isDebianAwsCli, listOnPath } from '../../../scripts/testing/programs.mjs';
import { packageFile } from '../../../src/core/package-file.js';

/** The path of the AWS CLI itself, for tests that have the tag `aws-cli`. */
export function awsProgram(): string {
  const path = inject('awsCli');
  if (!path || listOnPath('aws').length === 0)
    throw new Error('there is no AWS CLI, so this test needs the tag aws-cli');
  return path;
}

/** The Python interpreter of Debian's `aws`, which can import the awscli package. */
export function awsInterpreter(): readonly [string, ...string[]] {
  const [first = ''] = readFileSync(DEBIAN_AWS, 'utf8').split('\n');
  const [interpreter = '', ...args] = first.replace(/^#!\s*/, '').split(/\s+/);
  return [interpreter, ...args];
}

/**
 * The source of a script that forwards a command, with its input and output, to the process that
 * has the AWS CLI loaded. It uses low-level modules, because more convenient ones would take longer
 * to load than the whole command takes.
 */
const clientScript = (interpreter: string, path: string): string => `#!${interpreter} -IS
import os, sys
from _socket import AF_UNIX, SCM_RIGHTS, SOCK_SEQPACKET, SOL_SOCKET, socket
server = socket(AF_UNIX, SOCK_SEQPACKET)
server.connect(${JSON.stringify(path)})
endpoint = os.environ.get("AWS_ENDPOINT_URL")
args = [*(["--endpoint-url", endpoint] if endpoint else []), *sys.argv[1:]]
variables = [f"{name}={value}" for name, value in os.environ.items()]
command = os.fsencode("\\0".join([os.getcwd(), str(len(args)), *args, *variables]))
files = b"".join(number.to_bytes(4, sys.byteorder) for number in range(3))
server.sendmsg([command], [(SOL_SOCKET, SCM_RIGHTS, files)])
code = server.recv(1)
sys.exit(code[0] if code else 255)
`;

/** Any other AWS CLI is started for each command. */
function wrap(program: string): string {
  const folder = packageFile(`node_modules/.cache/keyspan/aws-${process.env['VITEST_POOL_ID']}`);
  const endpoint = '${AWS_ENDPOINT_URL:+--endpoint-url "$AWS_ENDPOINT_URL"}';
  mkdirSync(folder, { recursive: true });
  const script = `#!/bin/sh\nexec '${program}' ${endpoint} "$@"\n`;
  writeFileSync(join(folder, 'aws'), script, { mode: 0o700 });
  return folder;
}

async function load(): Promise<string> {
  if (!isDebianAwsCli(awsProgram())) return wrap(awsProgram());
  const folder = mkdtempSync(join(tmpdir(), 'keyspan-aws-'));
  const path = join(folder, 'aws.sock');
  const [interpreter, ...args] = awsInterpreter();
  const server = spawn(interpreter, [...args, packageFile('test/support/aws/aws-cli.py'), path], {
    stdio: ['pipe', 'pipe', 'inherit'],
    // it loads its models only once, so it could not find those that `keyspan aws` adds
    env: { ...process.env, AWS_DATA_PATH: packageFile('native-config/aws-cli') },
  });
  const [said] = (await once(server.stdout, 'data')) as [Buffer];
  if (!said.toString().startsWith('ready')) throw new Error('the AWS CLI did not load');
  writeFileSync(join(folder, 'aws'), clientScript(interpreter, path), { mode: 0o700 });
  // the server exits with this process, and does not keep it alive
  server.unref();
  for (const pipe of [server.stdin, server.stdout]) (pipe as Socket).unref();
  return folder;
}

let loaded: Promise<string> | undefined;

/**
 * Returns a folder with an `aws` program, to put on the PATH. It reads the endpoint from
 * AWS_ENDPOINT_URL, as the CLI does from 2.13 on. Startup is most of a command's time, so Debian's
 * CLI is started only once for all tests of a process.
 */
export const awsCli = (): Promise<string> => (loaded ??= load());
