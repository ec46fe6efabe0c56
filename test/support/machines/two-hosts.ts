import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { withoutNpm } from '../manual/manual-examples.js';
import { temporaryDirectory } from '../temporary-directory.js';

/** The server's addresses, which exist only in the two namespaces. */
export const SERVER = { v4: '10.77.0.1', v6: 'fd77::1', name: 'keys.internal' };

/** A network namespace with a folder and a shell, whose exported variables last. */
export class Host {
  readonly folder: string;
  readonly pid: number;
  readonly #env: NodeJS.ProcessEnv;

  constructor(folder: string, { pid = 0 }: ChildProcess) {
    mkdirSync(folder);
    writeFileSync(join(folder, '.variables'), '');
    this.folder = folder;
    this.pid = pid;
    this.#env = {
      ...process.env,
      ...withoutNpm(),
      HOME: folder,
      KEYSPAN_HOME: join(folder, 'home'),
    };
  }

  /** Runs a script, and returns its output with its errors. It rejects if the script fails. */
  run(script: string): Promise<string> {
    const whole = `exec 2>&1; cd; . ./.variables\n${script}\nexport -p > ~/.variables`;
    const words = [...enter(this.pid), 'bash', '-ec', whole];
    return new Promise((resolve, reject) => {
      execFile('nsenter', words, { env: this.#env }, (error, output) =>
        error ? reject(new Error(`${script}\n${output}`)) : resolve(output),
      ).stdin?.end();
    });
  }
}

const enter = (pid: number): string[] => [
  '-t',
  `${pid}`,
  '-U',
  '-n',
  '-m',
  '--preserve-credentials',
];

/** Keeps new namespaces alive until the test ends. */
async function hold(program: string, words: readonly string[]): Promise<ChildProcess> {
  const child = spawn(program, [...words, 'sh', '-c', 'echo; read line'], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  onTestFinished(() => void child.kill());
  await once(child.stdout, 'readable');
  return child;
}

/** Two hosts on one cable, with no route out. The server's daemon is stopped when the test ends. */
export async function connectTwoHosts(): Promise<{ server: Host; client: Host }> {
  const folder = temporaryDirectory();
  const server = new Host(join(folder, 'server'), await hold('unshare', ['-r', '-n', '-m']));
  const client = new Host(
    join(folder, 'client'),
    await hold('nsenter', [...enter(server.pid), 'unshare', '-n']),
  );
  onTestFinished(async () => void (await server.run('keyspan down || true')));
  writeFileSync(join(folder, 'hosts'), `127.0.0.1 localhost\n${SERVER.v4} ${SERVER.name}\n`);
  const plugIn = (number: number): string => `
    ip address add 10.77.0.${number}/24 dev cable
    ip address add fd77::${number}/64 dev cable nodad
    ip link set cable up
    ip link set lo up`;
  await server.run(`mount --bind ../hosts /etc/hosts
    ip link add cable type veth peer name cable netns ${client.pid}${plugIn(1)}`);
  await client.run(plugIn(2));
  return { server, client };
}
