import { describe, expect, test } from 'vitest';
import { chooseForRun, chooseForUp } from '../../../src/installation/nested-runs/nesting-rule.js';

const FIXED = ['region', 'account', 'fips', 'ownCluster', 'store', 'join', 'home'];

describe('a run, a kit or startKeyspan', () => {
  const usual = {
    kind: 'run',
    unmet: [],
    isOtherProject: false,
    hasRole: false,
    isCopyable: true,
    hasFixedPort: false,
    isReplaced: false,
  };

  test.each([
    [{}, 'copy'],
    [{ unmet: ['faults'] }, 'copy'],
    [{ isOtherProject: true }, 'empty'],
    [{ isOtherProject: true, hasRole: true }, 'copy'],
    [{ hasFixedPort: true }, 'outer'],
    [{ hasFixedPort: true, unmet: ['faults'] }, 'copy'],
    [{ hasFixedPort: true, isReplaced: true }, 'copy'],
    [{ isCopyable: false }, 'outer'],
    [{ isCopyable: false, unmet: ['faults'] }, 'seeded'],
    [{ isCopyable: false, isReplaced: true }, 'seeded'],
    [{ kind: 'separate' }, 'empty'],
    [{ kind: 'separate', hasFixedPort: true }, 'empty'],
    [{ kind: 'separate', hasRole: true }, 'copy'],
    [{ kind: 'kit' }, 'outer'],
    [{ kind: 'kit', isOtherProject: true }, 'outer'],
    [{ kind: 'kit', unmet: ['faults'] }, 'copy'],
    [{ kind: 'kit', isReplaced: true }, 'copy'],
  ])('with %j gets: %s', (situation, choice) => {
    expect(chooseForRun({ ...usual, ...situation })).toBe(choice);
  });

  test.each(FIXED)('gets no copy if it asks for another %s', (name) => {
    for (const kind of ['run', 'kit', 'separate']) {
      const situation = { ...usual, kind, hasRole: true, unmet: ['faults', name] };
      expect(chooseForRun(situation)).toBe('seeded');
    }
  });
});

describe('up', () => {
  const usual = {
    unmet: [],
    state: 'unused',
    isCopyable: true,
    isReplaced: false,
    isReplaceable: true,
    wasJoined: false,
  };
  const unmet = ['faults'];

  test.each([
    [{}, 'outer'],
    [{ wasJoined: true }, 'outer'],
    [{ state: 'stopped' }, 'outer'],
    [{ state: 'deleted' }, 'seeded'],
    [{ isReplaced: true }, 'seeded'],
    [{ unmet }, 'copy'],
    [{ unmet, isCopyable: false }, 'seeded'],
    [{ unmet, wasJoined: true }, 'seeded'],
    [{ unmet, state: 'detached' }, 'outer'],
    [{ unmet, state: 'foreground' }, 'outer'],
    [{ unmet, state: 'stopped' }, 'copy'],
    [{ unmet, state: 'stopped', wasJoined: true }, 'copy'],
    [{ unmet, state: 'stopped', isCopyable: false }, 'outer'],
    [{ unmet, isReplaceable: false }, 'outer'],
    [{ state: 'deleted', isReplaceable: false }, 'outer'],
  ])('with %j gets: %s', (situation, choice) => {
    expect(chooseForUp({ ...usual, ...situation })).toBe(choice);
  });

  test.each(FIXED)('for another %s starts anew, unless an earlier up has left keys', (name) => {
    expect(chooseForUp({ ...usual, unmet: [name] })).toBe('seeded');
    expect(chooseForUp({ ...usual, unmet: [name], state: 'stopped' })).toBe('outer');
  });
});
