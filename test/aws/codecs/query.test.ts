import { describe, expect, test } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { queryFields, readQuery } from '../../../src/aws/codecs/query.js';
import { formatXml, QUERY_XML } from '../../../src/core/text/xml.js';
import { BOOLEAN, integer, list, string, structure } from '../../../src/protocol/aws/shapes.js';

const body = (text: string): Uint8Array => Buffer.from(text);

test('parameters are read from the query and the body, except for signature parameters', () => {
  const query = 'Action=A&X-Amz-Signature=x';
  expect([...readQuery(query, body('Name=a%20b%2B+c&%C3%A4=%C3%B6'))]).toEqual([
    ['Action', 'A'],
    ['Name', 'a b+ c'],
    ['ä', 'ö'],
  ]);
  const refused = { code: 'SerializationException' };
  expect(() => readQuery('a=1', body('a=2'))).toThrow(expect.objectContaining(refused));
  expect(() => readQuery('', Buffer.from([0x61, 0xff]))).toThrow(expect.objectContaining(refused));
  const many = Array.from({ length: LIMITS.query_parameters_max + 1 }, (_, at) => `a${at}=1`);
  expect(() => readQuery('', body(many.join('&')))).toThrow(expect.objectContaining(refused));
});

describe('fields', () => {
  const members = {
    Name: string(),
    Count: integer(),
    Flag: BOOLEAN,
    Tags: list(structure({ Key: string(), Value: string() })),
    Names: list(string()),
    Inner: structure({ A: string() }),
  };
  const read = (text: string) => queryFields(members, readQuery('', body(text)));

  test('are converted by their shapes', () => {
    const tags = 'Tags.member.1.Key=k&Tags.member.1.Value=&Tags.member.2.Key=l';
    expect(read(`Name=n&Count=7&Flag=true&${tags}&Names.member.1=x&Inner.A=a&Other=1`)).toEqual({
      Name: 'n',
      Count: 7,
      Flag: true,
      Tags: [{ Key: 'k', Value: '' }, { Key: 'l' }],
      Names: ['x'],
      Inner: { A: 'a' },
    });
    expect(read('Names=&Names.member.2=x')).toEqual({ Names: [] });
  });

  test.each(['Count=x', 'Count=1.5', 'Count=', 'Flag=yes'])('%s is refused', (text) => {
    expect(() => read(text)).toThrow(expect.objectContaining({ code: 'SerializationException' }));
  });
});

test('a response is valid XML with any content', () => {
  const Text = '<a href="x">&amp;</a>\u0000\ud800\r\n';
  expect(
    formatXml(
      { Text, None: undefined, List: ['a', 1, true], At: new Date(0), Inner: { Empty: [] } },
      QUERY_XML,
    ),
  ).toBe(
    '<Text>&lt;a href=&quot;x&quot;&gt;&amp;amp;&lt;/a&gt;\ufffd\ufffd&#xD;\n</Text>' +
      '<List><member>a</member><member>1</member><member>true</member></List>' +
      '<At>1970-01-01T00:00:00Z</At><Inner><Empty></Empty></Inner>',
  );
});
