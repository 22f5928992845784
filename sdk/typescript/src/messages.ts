// The format of server-sent events.

/** A server-sent event that has an id or data. */
export interface _Message {
  event?: string;
  id?: string;
  data?: string;
}

/** Turns the lines of a response into messages. Each step has all that have arrived whole, and at least one. */
export function messagesOf(response: AsyncGenerator<string, void>): AsyncGenerator<_Message[], void> {
  return (async function* () {
    let message: _Message = {};
    for await (const lines of response) {
      const messages: _Message[] = [];
      for (const line of lines.split("\n").slice(0, -1)) {
        if (line.startsWith("event: ")) message.event = line.slice(7);
        if (line.startsWith("id: ")) message.id = line.slice(4);
        if (line.startsWith("data: ")) message.data = line.slice(6);
        if (line) continue;
        if ((message.id ?? message.data) !== undefined) messages.push(message);
        message = {};
      }
      if (messages.length > 0) yield messages;
    }
  })();
}
