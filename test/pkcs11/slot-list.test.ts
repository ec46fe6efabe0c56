import { expect, test } from 'vitest';
import { SlotList } from '../../src/pkcs11/slot-list.js';

test.each([
  { counted: [1, 2], present: [1, 2, 3], capacity: 2, answer: [1, 2] },
  { counted: [1, 2], present: [1, 2, 3], capacity: 3, answer: [1, 2, 3] },
  { counted: [1, 2], present: [1, 2, 3], capacity: 1, answer: 3 },
  { counted: [1, 2], present: [1, 2, 3], capacity: 0, answer: 3 },
  { counted: [1, 9], present: [1, 2, 3, 9], capacity: 3, answer: [1, 2, 9] },
  { counted: [1, 9], present: [2, 3, 9], capacity: 2, answer: [2, 9] },
  { counted: [1, 2], present: [2], capacity: 2, answer: [2] },
])(
  'the slots $counted become $present, and a buffer for $capacity gets $answer',
  ({ counted, present, capacity, answer }) => {
    const list = new SlotList();
    list.answer(counted, 0);
    expect(list.answer(present, capacity)).toEqual(answer);
  },
);
