// The page's requests wait until the program is there.
let waiting = [];
onmessage = e => waiting.push(e.data);
function answers(ask) {
  onmessage = e => ask(...e.data);
  waiting.forEach(r => ask(...r));
}
(async () => {
  const file = await fetch("play.bin"), go = new Go();
  if (!file.ok) throw new Error("play.bin: " + file.status + " " + file.statusText);
  // Some servers say that it is packed, and the browser unpacks it.
  const data = await file.blob(), packed = new Uint8Array(await data.slice(0, 1).arrayBuffer())[0] === 0x1f;
  const plain = packed ? data.stream().pipeThrough(new DecompressionStream("gzip")) : data;
  const program = new Response(plain, {headers: {"Content-Type": "application/wasm"}});
  await go.run((await WebAssembly.instantiateStreaming(program, go.importObject)).instance);
  throw new Error("The cluster has stopped.");
})().catch(err => postMessage([0, err.message]));
