import { expect, test } from 'vitest';
import { AWS_RULES } from '../../../src/protocol/rules/aws-rules.js';
import { RULES } from '../../../src/protocol/rules/cloudhsm-rules.js';

test("no id is also that of one of CloudHSM's rules", () => {
  expect(Object.keys(AWS_RULES).filter((id) => id in RULES)).toEqual([]);
});
