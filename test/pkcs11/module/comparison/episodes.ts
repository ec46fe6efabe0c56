import { generateParameters, KEY_SCENARIOS } from './key-management.js';
import { manageObjects, readNestedTemplate, search } from './objects.js';
import { mixCalls, OPERATIONS, perform, processLargeData, repeat } from './operations.js';
import { Random } from './random.js';
import { Script } from './script.js';
import { begin, callUnsupported, describeLibrary, listMechanisms } from './tokens.js';
import { manageSessions, restart } from './tokens.js';

type Scenario = (script: Script) => void;

const times = (count: number, scenario: Scenario): Scenario[] =>
  Array.from({ length: count }, () => scenario);

const MECHANISM_SCENARIOS: readonly Scenario[] = [
  ...OPERATIONS.map((operation) => (script: Script) => perform(script, operation)),
  ...KEY_SCENARIOS,
];

const SCENARIOS: readonly Scenario[] = [
  ...MECHANISM_SCENARIOS,
  ...times(14, manageObjects),
  ...times(8, mixCalls),
  ...times(5, repeat),
  ...times(4, manageSessions),
  ...times(2, describeLibrary),
  readNestedTemplate,
  callUnsupported,
  search,
];

/** Writes the calls of one application, from C_Initialize on, for a module without tokens. */
export function writeEpisode(seed: string, options: { calls: number; isDurable: boolean }): Script {
  const random = new Random(seed);
  const script = new Script(random, options);
  script.carefully(() => begin(script));
  if (random.chance(25)) script.play(processLargeData);
  while (script.calls.length < options.calls) {
    if (random.chance(2)) restart(script);
    script.play(random.pick(SCENARIOS));
  }
  return script;
}

/** Lists the mechanisms, and uses each of them without wrong arguments. */
export function writeTour(seed: string): Script {
  const script = new Script(new Random(seed), { isDurable: false });
  script.carefully(() => {
    begin(script);
    listMechanisms(script);
    // some random keys are too small for their mechanism
    for (const scenario of MECHANISM_SCENARIOS)
      for (const one of times(2, scenario)) script.play(one);
    script.play(generateParameters);
  });
  return script;
}
