// Starts the console. Its requests and responses are defined in console.go.

// pollStatus also fetches the prompt's output, and so runs more often during an input.
async function pollStatus(op) {
  const a = await act(op);
  if (!a) return;
  world = a.world;
  cluster = a.status;
  for (const l of a.lines || []) showLine(l);
  setText("health", cluster.health);
  $("health").className = cluster.healthy ? "" : "error";
  showErrors();
  showCluster();
  showTools();
  offerDeploy();
  setTimeout(pollStatus, running ? 80 : 300, "move");
}

takeSecret();
pollStatus("new").then(() => {
  if (over) return;
  keepSecret();
  $("over").hidden = true;
  showPlace();
  pollObjects();
});
