// Indents JSON for people. Only the white space between tokens changes, because JSON.parse() and JSON.stringify() would
// round large numbers, reorder numeric fields and drop repeated fields.

// A string, an empty object or list, a punctuation mark, or a number or word.
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s{}[\],:"]+/g;
// The indentation grows with the square of the depth, so a small value could otherwise freeze the page.
const LONGEST_RESULT = 1024 * 1024;

function isObjectOrList(text: string): boolean {
  try {
    return JSON.parse(text) instanceof Object;
  } catch {
    return false;
  }
}

/** Returns the text unchanged if the text is no object or list of JSON, or if the result would be too long. */
export function formatJson(text: string): string {
  if (!isObjectOrList(text)) return text;
  let result = "";
  let depth = 0;
  for (const token of text.match(TOKEN) ?? []) {
    const opens = token === "{" || token === "[";
    const closes = token === "}" || token === "]";
    if (opens) ++depth;
    if (closes) --depth;
    const newLine = `\n${"  ".repeat(depth)}`;
    if (opens || token === ",") result += token + newLine;
    else if (closes) result += newLine + token;
    else result += token === ":" ? ": " : token;
    if (result.length > LONGEST_RESULT) return text;
  }
  return result;
}
