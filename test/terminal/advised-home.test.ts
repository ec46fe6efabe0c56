import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { addHome, addHomeToMessage, setAdvisedHome } from '../../src/terminal/advised-home.js';

beforeEach(() => {
  vi.stubEnv('KEYSPAN_HOME', '/original');
  setAdvisedHome('/my $& copy');
});
afterEach(() => {
  vi.unstubAllEnvs();
  setAdvisedHome(undefined);
});

/** In these texts, @ marks where the option belongs. */
const unmarked = (text: string): string => text.replaceAll(' @', '');
const marked = (text: string): string => text.replaceAll('@', () => "--home '/my $& copy'");

test.each([
  'keyspan @ key delete ARN --cancel',
  'keyspan @ down, then keyspan @ up --detach',
  'eval "$(keyspan @ env)", or keyspan softhsm install',
  'CLOUDHSM_PIN=kmsuser:PASSWORD keyspan @ cloudhsm-cli key delete',
  "keyspan @ key import 'it'\\''s keyspan up' --key ARN",
  'Start it with `keyspan @ up -d`, or select another home with --home.',
  'See `keyspan clock advance --help`, or keyspan down --home /third.',
  'Use keyspan run, keyspan check or /bin/keyspan up.',
])('advice: %s', (text) => {
  expect(addHome(unmarked(text))).toBe(marked(text));
  expect(addHome(marked(text))).toBe(marked(text));
});

test.each([
  'To accept it, run: keyspan @ store adopt',
  'There is no token keyspan up. `keyspan @ token list` shows the tokens.',
  'It has lost the key "run: keyspan up". Run: keyspan @ cluster check; keyspan @ status',
])('message: %s', (text) => {
  expect(addHomeToMessage(unmarked(text))).toBe(marked(text));
});

test("the shell's own home is named only if a client folder overrides it", () => {
  setAdvisedHome('/original/');
  expect(addHome('keyspan status')).toBe('keyspan status');
  vi.stubEnv('KEYSPAN_CLIENT_DIR', '/client');
  setAdvisedHome('/original/');
  expect(addHome('keyspan status')).toBe('keyspan --home /original status');
});
