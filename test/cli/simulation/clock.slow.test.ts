import { afterEach, describe, expect, test } from 'vitest';
import { useCommands } from '../../support/daemon/everyday.js';

const DAY_MS = 86_400_000;

describe('the command', () => {
  const { run, text, json, failure } = useCommands();
  afterEach(() => text('clock reset --force'));

  test('advances and shows the simulated time', async () => {
    expect(await text('clock show')).toMatch(/^\S+Z, the same as the machine's clock$/);
    await text('clock advance 31d');
    const [, simulated = '', real = ''] =
      /^(\S+Z), 31d ahead of the machine's clock \((\S+Z)\)$/.exec(await text('clock show')) ?? [];
    expect(Math.round((Date.parse(simulated) - Date.parse(real)) / DAY_MS)).toBe(31);
    const shown = await json('clock show');
    expect(shown).toEqual({
      simulated: expect.any(String),
      real: expect.any(String),
      offsetMs: 31 * DAY_MS,
    });
  });

  test('moves it back only with --force', async () => {
    await text('clock advance 31d');
    expect(await failure('clock reset')).toMatch(/^KeyspanRefused/);
    expect((await run('clock advance -- -1d')).stderr).toContain('KeyspanRefused');
    expect(await text('clock advance --force -- -1d')).toContain(', 30d ahead');
    expect(await text('clock reset --force')).toContain(', the same as');
  });

  test('refuses a missing or invalid duration', async () => {
    for (const line of ['clock advance', 'clock advance soon', 'clock advance 1d 2d']) {
      expect((await run(line)).code).toBe(252);
    }
    expect(await json('clock show')).toMatchObject({ offsetMs: 0 });
  });
});
