// Writes corpus.json: what the npm package yaml, another implementation of YAML 1.2, makes of each text below.
// Run it here after a change: npm install --no-save yaml@2 && node corpus.mjs && rm -r node_modules
import { writeFileSync } from 'node:fs'
import { isAlias, isMap, isSeq, parseAllDocuments } from 'yaml'

// Values, each put behind a key, into a list and at the end of a file.
const values = {
  plain: 'one two', 'plain over lines': 'one\n    two\n\n    three', 'plain with colon': 'http://10.0.0.1:80/a?b#c', 'plain with hash': 'a#b # comment',
  digits: '010', hexadecimal: '0x5', fraction: '1.50', exponent: '12e3', infinity: '.inf', yes: 'yes', true: 'true', True: 'True', null: 'null', tilde: '~', nothing: '',
  date: '2026-12-17', time: '12:30:45', address: '10.0.0.1', slug: 's-1vcpu-1gb', unicode: 'grün 🎈', 'line separator': 'a\u2028b', 'next line': 'a\u0085b',
  'double quotes': '"a: b # c"', escapes: '"\\t\\x41\\u00e9\\U0001F388\\\\\\"\\N\\L"', 'double over lines': '"one\n    two\n\n    three"', 'escaped break': '"one\\\n    two"',
  'double with blanks': '"one  \n     two"', 'single quotes': "'it''s'", 'single over lines': "'one\n    two\n\n\n    three'", empty: "''",
  literal: '|\n    one\n      two\n\n    three', 'literal stripped': '|-\n    one\n', 'literal kept': '|+\n    one\n\n', 'literal with a tab first': '|\n    \tone\n    two',
  'literal indented': '|2\n      one\n    two', 'literal with hash': '|  # comment\n    # not a comment\n    a: b', 'literal with next line': '|\n    a\u0085b\n    c\u2028d',
  'literal with ---': '|\n    ---\n    ...', folded: '>\n    one\n    two\n\n    three\n      four\n    five', 'folded stripped': '>-\n    one\n    two',
  'flow list': '[a, "b, c", [d], {e: f}, http://a:1]', 'flow over lines': '[a,\n    b,  # comment\n    c,\n    ]', 'flow mapping': '{a: 1, "b": 2, c: , d}',
  'empty flow': '[{}, []]', string: '!!str 5', anchor: '&a x', 'tab after': 'x\t', 'tab within': 'x\ty',
}

const texts = {
  'nothing': '', 'comment': '# a\n', 'empty documents': '---\n---\n', 'comment document between': 'name: n1\n---\n# nothing here\n---\nname: n2\n',
  'empty document first': '---\n---\nname: n1\n', 'comment before ---': '# a\n---\nname: n1\n', 'null document between': 'name: n1\n---\n~\n---\nname: n2\n',
  'documents ended': 'name: n1\n...\n---\nname: n2\n...\n', 'ended with a comment after': 'name: n1\n...\n# a\n', 'content behind ---': '--- {name: n1}\n--- {name: n2}\n',
  'no break at the end': 'a: 1\n---\nb: 2', 'many empty ones': 'a: 1\n---\n---\n# x\n---\n\n---\nb: 2\n---\n', 'indented comment': 'a:\n  b: 1\n # c\n  d: 2\n',
  'directive': '# a\n%YAML 1.2\n---\na: 1\n', 'byte order mark': '\ufeffname: n1\n', 'byte order mark and comment': '\ufeff# a\nname: n1\n',
  'anchor defined twice': 'a: &x 1\nb: *x\nc: &x 2\nd: *x\n', 'anchor defined twice, nested': 'a: &x {b: 1}\nc:\n- *x\n- &x {d: 2}\n- *x\n',
  'anchor of another document': 'a: &x 1\nb: *x\n---\na: &x 2\nb: *x\n', 'merge': 'a: &x {b: 1}\nc:\n  <<: *x\n  d: 2\n', 'alias as key': 'a: &x b\n*x : c\n',
  'list at the key': 'a:\n- b\n- c\nd: e\n', 'list in list': '- - a\n  - b\n-\n  - c\n', 'mappings in a list': '- a: 1\n  b: 2\n-   c: 3\n    d: 4\n',
  'quoted keys': '"a b": 1\n\'c\': 2\n', 'key apart': '? a\n: b\n? c\n', 'key twice': 'a: 1\na: 2\n', 'blank lines': '\n\na: 1\n\n\nb:\n\n  c: 2\n\n', 'tab before a comment': 'a: 1\t# b\n',
}
for (const [name, value] of Object.entries(values)) {
  texts[`${name}, key`] = `a:\n  b: ${value}\n  c: d\n`
  texts[`${name}, list`] = `a:\n  - ${value}\n  - d\n`
  // At the end of a file yaml adds the line break that a block lacks; YAML 1.2 (8.1.1.2) does not.
  if (!/^[|>]/.test(value)) texts[`${name}, end`] = `a:\n  b: ${value}`
  texts[`${name}, before ---`] = `a:\n  b: ${value}\n---\nc: d\n`
}

const tree = (node, doc) => {
  if (node == null) return { null: '' }
  if (isAlias(node)) return tree(node.resolve(doc), doc)
  if (isSeq(node)) return node.items.map(item => tree(item, doc))
  if (isMap(node)) return { map: node.items.map(pair => [tree(pair.key, doc), tree(pair.value, doc)]) }
  if (node.value === null) return { null: node.source ?? '' }
  return typeof node.value === 'string' ? node.value : { [typeof node.value]: node.source }
}
const read = text => [parseAllDocuments(text, { uniqueKeys: false })].flat().map(doc => {
  if (doc.errors.length) throw doc.errors[0]
  return tree(doc.contents, doc)
})

const cases = []
for (const [name, text] of Object.entries(texts)) {
  let documents = null // refused
  try {
    documents = read(text)
    if (JSON.stringify(read(text.replaceAll('\n', '\r\n'))) !== JSON.stringify(documents)) console.log('differs with CRLF:', name)
  } catch (error) { console.log(`${name}: ${error.message.split('\n')[0]}`) }
  cases.push({ name, text, documents })
}
writeFileSync('corpus.json', '[\n' + cases.map(c => JSON.stringify(c)).join(',\n') + '\n]\n')
console.log(cases.length, 'texts')
