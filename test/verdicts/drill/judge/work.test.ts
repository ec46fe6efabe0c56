// Each row has a run that has done its work, and a twin that differs only in having lost some.
import { expect, test } from 'vitest';
import { listMissingWork, listVaryingWork } from '../../../../src/verdicts/drill/judge/work.js';

const ENCRYPT = 'kms:Encrypt';
const DECRYPT = 'kms:Decrypt';
const DELETE = 'kms:DeleteAlias';

const did = (completed: object, cleanUps?: object) => ({ completed, cleanUps }) as never;

test.each([
  {
    case: 'an operation that is not repeated',
    normals: [did({ [ENCRYPT]: 3 })],
    correct: did({ [ENCRYPT]: 3 }),
    broken: did({ [ENCRYPT]: 2 }),
    missing: [{ call: ENCRYPT, succeeded: 2, of: 3 }],
  },
  {
    case: 'more of one operation, which does not make up for another',
    normals: [did({ [ENCRYPT]: 1, [DECRYPT]: 1 })],
    correct: did({ [ENCRYPT]: 5, [DECRYPT]: 1 }),
    broken: did({ [ENCRYPT]: 5 }),
    missing: [{ call: DECRYPT, succeeded: 0, of: 1 }],
  },
  {
    case: 'an operation beside one whose count varies',
    normals: [did({ [ENCRYPT]: 2, [DECRYPT]: 4 }), did({ [ENCRYPT]: 2, [DECRYPT]: 3 })],
    correct: did({ [ENCRYPT]: 2, [DECRYPT]: 1 }),
    broken: did({ [ENCRYPT]: 1, [DECRYPT]: 1 }),
    missing: [{ call: ENCRYPT, succeeded: 1, of: 2 }],
  },
  {
    case: 'a change, although reads may be left out',
    normals: [did({ 'kms:ListKeys': 2, C_FindObjectsInit: 2, 'cloudhsm:CreateHsm': 1 })],
    correct: did({ 'cloudhsm:CreateHsm': 1 }),
    broken: did({ 'kms:ListKeys': 2, C_FindObjectsInit: 2 }),
    missing: [{ call: 'cloudhsm:CreateHsm', succeeded: 0, of: 1 }],
  },
  {
    case: 'signatures that are made at once or in parts',
    normals: [did({ C_Sign: 2 })],
    correct: did({ C_Sign: 1, C_SignFinal: 1 }),
    broken: did({ C_Sign: 1, C_SignUpdate: 1 }),
    missing: [{ call: 'C_Sign', succeeded: 1, of: 2 }],
  },
  {
    case: "a deletion, although the run's own clean-up may be left out",
    normals: [did({ [DELETE]: 2 }, { [DELETE]: 1 })],
    correct: did({ [DELETE]: 1 }),
    broken: did({ [DELETE]: 1 }, { [DELETE]: 1 }),
    missing: [{ call: DELETE, succeeded: 0, of: 1 }],
  },
  {
    case: 'several operations',
    normals: [did({ [ENCRYPT]: 2, [DECRYPT]: 2 }), did({ [ENCRYPT]: 2, [DECRYPT]: 2 })],
    correct: did({ [ENCRYPT]: 2, [DECRYPT]: 2 }),
    broken: did({ [ENCRYPT]: 1 }),
    missing: [
      { call: ENCRYPT, succeeded: 1, of: 2 },
      { call: DECRYPT, succeeded: 0, of: 2 },
    ],
  },
])('missing work: $case', ({ normals, correct, broken, missing }) => {
  expect(listMissingWork(correct, normals)).toEqual([]);
  expect(listMissingWork(broken, normals)).toEqual(missing);
});

test('work varies if any normal run has another count of it', () => {
  const usual = did({ [ENCRYPT]: 2, [DECRYPT]: 1 });
  expect(listVaryingWork([usual, usual])).toEqual([]);
  expect(listVaryingWork([usual, usual, did({ [ENCRYPT]: 2 })])).toEqual([DECRYPT]);
});
