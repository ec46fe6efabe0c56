import { expect } from 'vitest';
import type { RunningCommand } from '../daemon/run-directory.js';
import type { OfflineShell } from './offline-shell.js';

/** Starts moto's server on loopback, for the present test. The shell must have moto. */
export async function startMoto(
  shell: OfflineShell,
): Promise<{ moto: RunningCommand; url: string }> {
  const moto = shell.start('exec python -m moto.server -H 127.0.0.1 -p 0');
  const address = /Running on (http:\/\/127\.0\.0\.1:\d+)/;
  await expect.poll(() => moto.stdout, { timeout: 120_000 }).toMatch(address);
  const [, url = ''] = address.exec(moto.stdout) ?? [];
  return { moto, url };
}
