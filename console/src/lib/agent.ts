// Browsers also name those that they are built on, so the first match counts.
const browsers = { Edge: /Edg(A|iOS)?\//, Opera: /OPR\//, Firefox: /(Firefox|FxiOS)\//, Chrome: /(Chrome|CriOS)\//, Safari: /Safari\// }
const systems = { iOS: /iPhone|iPad/, Android: /Android/, Windows: /Windows/, macOS: /Macintosh/, ChromeOS: /CrOS/, Linux: /Linux/ }

/** agentName shortens the User-Agent of a common browser to "Firefox on Linux". Others stay as they are. */
export function agentName(agent = ''): string {
  const [browser, system] = [browsers, systems].map((known) => Object.entries(known).find(([, mark]) => mark.test(agent))?.[0])
  return browser && system ? `${browser} on ${system}` : agent
}
