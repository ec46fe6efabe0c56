import { execFileSync } from 'node:child_process';

/**
 * Returns the variables that move the date of a process, and of its children, with libfaketime.
 * @param date in libfaketime's format, such as `+30d` or `@2030-01-01 00:00:00`
 */
export function fakeDate(date: string): Record<string, string> {
  const library = execFileSync('faketime', ['-m', '-f', '+0', 'printenv', 'LD_PRELOAD'], {
    env: { PATH: process.env['PATH'] },
    encoding: 'utf8',
  });
  return {
    LD_PRELOAD: library.trim(),
    FAKETIME: date,
    // timers and the times of files stay real
    FAKETIME_DONT_FAKE_MONOTONIC: '1',
    FAKETIME_FORCE_MONOTONIC_FIX: '0',
    NO_FAKE_STAT: '1',
  };
}
