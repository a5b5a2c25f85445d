// Yields the results of a streaming call made with `parseAs: "stream"`, and throws on an error.
export async function* results<T>(call: Promise<{ response: Response; error?: unknown }>): AsyncGenerator<T> {
  const { response, error } = await call;
  if (!response.ok) throw new Error(`HTTP ${response.status}: ${JSON.stringify(error)}`);
  if (!response.body) return;
  let rest = "";
  for await (const chunk of response.body.pipeThrough(new TextDecoderStream())) {
    const lines = chunk.split("\n");
    lines[0] = rest + lines[0];
    rest = lines.pop() ?? "";
    for (const line of lines) {
      const message = JSON.parse(line);
      if (message.error) throw new Error(message.error.message, { cause: message.error });
      yield message.result;
    }
  }
  if (rest) throw new Error(`incomplete stream: ${rest}`);
}
