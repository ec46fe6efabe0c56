import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, vi } from 'vitest';
import type { HsmStatus } from '../../../src/protocol/keyspan/operator.js';
import { withoutNpm } from '../manual/manual-examples.js';
import { outputIn } from '../programs/installed-project.js';
import type { useCommands } from './everyday.js';

const PATIENT = { timeout: 30_000 };

/** Ways to break KMS keys, and to follow what Keyspan then says. */
export function useBrokenKeys({ home, run, text, json }: ReturnType<typeof useCommands>) {
  const listObjects = (): string[] =>
    readdirSync(join(home, 'hsms'), { recursive: true, encoding: 'utf8' }).filter((path) =>
      path.endsWith('.object'),
    );
  const listHsms = (): Promise<HsmStatus[]> => json('hsm list');
  const allActive = () =>
    expect
      .poll(async () => (await listHsms()).filter(({ state }) => state !== 'ACTIVE'), PATIENT)
      .toEqual([]);
  const shell = (commands: readonly string[]): Promise<string> =>
    outputIn(home, ['bash', '-ec', commands.join('\n')], {
      PATH: withoutNpm().PATH,
      KEYSPAN_HOME: home,
    });
  const encrypt = (alias: string): string =>
    `call Encrypt {"KeyId":"alias/${alias}","Plaintext":"aGk="}`;
  return {
    shell,
    allActive,
    encrypt,
    /** @returns a function that removes the new token files from an HSM */
    watchFiles: async (create: () => Promise<unknown>) => {
      // the first automatic backup would otherwise save some of the keys that are to be lost
      await vi.waitFor(async () => expect(await text('backup list')).toContain('READY'), PATIENT);
      const before = new Set(listObjects());
      await create();
      const added = listObjects().filter((path) => !before.has(path));
      return (hsm: string): void => {
        for (const path of added) if (path.includes(hsm)) rmSync(join(home, 'hsms', path));
      };
    },
    setHsms: async (verb: 'start' | 'stop', ids: readonly string[]): Promise<void> => {
      for (const id of ids) await text(`hsm ${verb} ${id}`);
      const wanted = verb === 'start' ? { state: 'ACTIVE' } : { state: 'STOPPED', pid: null };
      await vi.waitFor(async () => {
        const hsms = (await listHsms()).filter(({ id }) => ids.includes(id));
        expect(hsms).toMatchObject(ids.map(() => wanted));
      }, PATIENT);
    },
    fail: async (line: string): Promise<Record<'code' | 'message' | 'hint', string>> => {
      // with --region, the call goes through the operator socket, and is not retried
      return JSON.parse((await run(`${line} --region us-east-1 --json`)).stderr).error;
    },
    /** Runs the commands that a message quotes. */
    follow: async (message: string): Promise<string> => {
      const output = await shell(
        [...message.matchAll(/`([^`]+)`/g)].map(([, command = '']) => command),
      );
      await allActive();
      return output;
    },
  };
}
