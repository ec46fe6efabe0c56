import { expect, test } from 'vitest';
import { parseEc2Request } from '../../../src/aws/codecs/ec2-query.js';
import { BOOLEAN, integer, list, string, structure } from '../../../src/protocol/aws/shapes.js';

const FIELDS = {
  Filter: list(structure({ Name: string(), Value: list(string()) })),
  Id: list(string()),
  Count: integer({ min: -1 }),
  DryRun: BOOLEAN,
};
const parse = (form: string): object => parseEc2Request(FIELDS, new Map(new URLSearchParams(form)));

test('lists are ordered by their numbers, which may have gaps, and may be empty', () => {
  const form =
    'Action=A&Filter.1.Value.10=c&Filter.1.Value.2=b&Filter.1.Name=a&Id=&Count=-1&DryRun=True';
  expect(parse(form)).toEqual({
    Filter: [{ Name: 'a', Value: ['b', 'c'] }],
    Id: [],
    Count: -1,
    DryRun: true,
  });
});

test('an unknown parameter is named in full', () => {
  expect(() => parse('Filter.1.Colour=red')).toThrow(
    'The parameter Filter.1.Colour is not recognized',
  );
});
