/** ceiling is the top of an axis: a round number, with a round half, that is not below any value. */
export function ceiling(most: number): number {
  if (!(most > 0)) return 2
  const magnitude = 10 ** Math.floor(Math.log10(most))
  return magnitude * ([1, 2, 4, 6, 8].find((n) => n * magnitude >= most) ?? 10)
}

/** trace is a path through points. It has a gap where one is missing, and a dot for one that stands alone. */
export const trace = (points: ({ x: number; y: number } | undefined)[]): string =>
  points.map((p, i) => (p ? `${points[i - 1] ? 'L' : 'M'}${p.x.toFixed(1)} ${p.y.toFixed(1)}${points[i - 1] ? '' : 'h0.1'}` : '')).join('')
