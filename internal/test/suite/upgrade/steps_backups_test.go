package upgrade

import (
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/syncsh/syncsh/internal/test/nodetest"
)

const (
	ready        = "msg=ready"
	tookBackup   = "backup verified"
	startsEmpty  = "a new cluster would start empty"
	unlistable   = "can't be listed"
	lacksBackup  = "lacks the cluster's newest backup"
	needsS3      = "it needs an S3 server; the package backup tests it against a model of one"
	needsSmallFS = "it needs a small file system"
)

var backupSteps = []step{
	{
		feature: "one destination for several new clusters", advice: "its own directory or prefix",
		setUp: func(app *oldApplication) {
			app.mustWork(app.tryNode(tookBackup, "backup_failed", "--backup-to", app.path("staging")))
		},
		use: func(app *oldApplication) outcome {
			return app.tryNode(ready, startsEmpty, "--backup-to", app.path("staging"))
		},
		symptom: "choose another directory or prefix",
		follow: func(app *oldApplication) {
			app.mustWork(app.tryNode(tookBackup, startsEmpty, "--backup-to", app.path("staging-2")))
		},
	},
	{
		feature: "a destination that is unreachable", advice: "start without `--backup-to`, and add the flag at a restart",
		setUp: func(app *oldApplication) { // a link to itself can't be listed
			nodetest.NoError(app.c.T, os.Symlink("unreachable", app.path("unreachable")))
		},
		use: func(app *oldApplication) outcome {
			return app.tryNode(ready, unlistable, "--backup-to", app.path("unreachable"))
		},
		symptom: "start without one and add it later",
		follow: func(app *oldApplication) {
			c := app.staging([]string{"--expect", "1"})
			defer kill(c)
			p := c.Nodes[0]
			p.MustStart(c.T)
			p.AwaitLine(c.T, ready)
			p.Stop(c.T)
			p.Args = append(p.Args, "--backup-to", app.path("unreachable"))
			p.MustStart(c.T)
			p.AwaitLine(c.T, ready)
		},
	},
	{
		feature: "`restore --at`", advice: "run `syncsh timers retry all`",
		setUp: func(app *oldApplication) {
			app.c.Syncsh("deploy", app.write("mailer.lua", `local Mailer = object "mailer"
function Mailer:init() self.sent = false end
function Mailer.replicated:plan() after(0, "send") return index() end
function Mailer.replicated:send() self.sent = true end`))
			app.write("planned-at", app.c.Syncsh("call", "mailer", "plan"))
			app.awaitUpload()
		},
		use: func(app *oldApplication) outcome {
			_, restored := restoreBeforeMail(app)
			return restored
		},
		symptom: "run 'syncsh timers retry all'",
		follow: func(app *oldApplication) {
			c, restored := restoreBeforeMail(app)
			app.mustWork(restored)
			defer kill(c)
			c.StartAll()
			c.Nodes[0].AwaitLine(c.T, "timer_failed")
			c.Syncsh("eval", "assert(not mailer.sent)")
			c.Syncsh("timers", "retry", "all")
			c.Await("the held timer", func() bool { return c.Syncsh("eval", "mailer.sent") == "true" })
		},
	},
	{
		feature: "a local time that occurs twice", advice: "add an offset",
		setUp: func(app *oldApplication) {
			now := time.Now().UTC()
			app.write("zone", zoneThatFellBack(now.Add(-10*time.Minute)))
			app.write("local-time", now.Format("2006-01-02T15:04:05.000"))
		},
		use:     func(app *oldApplication) outcome { return readAtLocalTime(app, "") },
		symptom: "occurs twice",
		follow:  func(app *oldApplication) { app.mustWork(readAtLocalTime(app, "+00:00")) },
	},
	{
		feature: "0.18's command", advice: "upgrade that command",
		use: func(app *oldApplication) outcome {
			old := *app.c
			old.CLI = nodetest.LastRelease(old.T)
			return run(old.Command("verify", newBackup(app)))
		},
		symptom: "this program is too old",
		follow:  func(app *oldApplication) { app.quietly("verify", newBackup(app)) },
	},
	{
		feature: "a backup directory that the hosts don't share", advice: "share the directory",
		use: func(app *oldApplication) outcome {
			c := startBackingUp(app, app.c.T.TempDir(), app.c.T.TempDir())
			defer kill(c)
			if app.upgraded {
				awaitLog(c, lacksBackup, lacksBackup)
			}
			return run(c.Command("status"))
		},
		symptom: "all hosts must share one destination",
		follow: func(app *oldApplication) {
			shared := app.c.T.TempDir()
			c := startBackingUp(app, shared, shared)
			defer kill(c)
			app.mustWork(run(c.Command("status")))
		},
	},
	{feature: "a versioned bucket", excuse: needsS3},
	{feature: "a bucket that locks its objects", excuse: needsS3},
	{feature: "a destination with little free space", excuse: needsSmallFS},
	{feature: "an idle cluster with S3", excuse: needsS3},
	{feature: "`restore` into a small volume", excuse: needsSmallFS},
	{
		feature: "an alert on `backup_failed`", advice: "alert on `backup_gap` instead",
		use: func(app *oldApplication) outcome {
			return outcome{text: fmt.Sprint("the alert fires: ", strings.Contains(revertNode(app), "kind=backup_failed"))}
		},
		symptom: "the alert fires: false",
		follow: func(app *oldApplication) {
			if log := revertNode(app); !strings.Contains(log, "kind=backup_gap") {
				app.c.T.Errorf("the node has not raised backup_gap:\n%s", log)
			}
		},
	},
}

// restoreBeforeMail restores the point at which the mailer's timer had yet to fire, into a node that it doesn't start.
func restoreBeforeMail(app *oldApplication) (*nodetest.Cluster, outcome) {
	c := app.staging(nil)
	p := c.Nodes[0]
	at := nodetest.MustReadFile(c.T, app.path("planned-at"))
	return c, run(c.Command("restore", app.destination, "--at", at, "--data", p.Data, "--name", p.Name, "--addr", p.Addr))
}

// zoneThatFellBack returns a file of time zone rules, in which the clocks went from +01:00 to +00:00 at the given time.
func zoneThatFellBack(at time.Time) string {
	file := append([]byte("TZif"), make([]byte, 16+3*4)...)
	for _, n := range []uint32{1, 2, 2, uint32(at.Unix())} { // the numbers of transitions, types and bytes of names, and the transition
		file = binary.BigEndian.AppendUint32(file, n)
	}
	file = append(file, 1) // the type after the transition
	for _, offset := range []uint32{3600, 0} {
		file = append(binary.BigEndian.AppendUint32(file, offset), 0, 0)
	}
	return string(file) + "X\x00"
}

func readAtLocalTime(app *oldApplication, offset string) outcome {
	cmd := app.c.Command("at", nodetest.MustReadFile(app.c.T, app.path("local-time"))+offset, "shop.stock", "--data", app.destination)
	cmd.Env = append(cmd.Env, "TZ="+app.path("zone"))
	return run(cmd)
}

func newBackup(app *oldApplication) string {
	file := filepath.Join(app.c.T.TempDir(), "new.snap")
	app.c.Syncsh("backup", file)
	return file
}

// startBackingUp starts two nodes with the given destinations, and waits until both know of the first backup.
func startBackingUp(app *oldApplication, first, second string) *nodetest.Cluster {
	c := app.staging(
		[]string{"--expect", "1", "--backup-to", first, "--backup-every", "1s"},
		[]string{"--observer", "--backup-to", second, "--backup-every", "1s"})
	c.StartAll()
	c.Nodes[0].AwaitLine(c.T, tookBackup)
	c.Nodes[1].AwaitLine(c.T, ready)
	c.Await("the observer to learn of the backup", func() bool {
		s := c.Status()
		return s != nil && len(s.Nodes) == 2 && s.Nodes[1].Backup != nil && s.Nodes[1].Backup.Location != ""
	})
	return c
}

// revertNode puts the only node of a cluster back to a copy that lacks its last calls, and checks that the old log still
// has them. It returns what the node has logged since.
func revertNode(app *oldApplication) (log string) {
	t := app.c.T
	destination := t.TempDir()
	c := app.staging([]string{"--expect", "1", "--backup-to", destination, "--backup-every", "1s", "counter"})
	defer kill(c)
	p := c.Nodes[0]
	earlier := filepath.Join(c.Dir, "earlier")
	p.MustStart(t)
	p.AwaitLine(t, "msg=deployed")
	p.Stop(t)
	nodetest.NoError(t, os.CopyFS(earlier, os.DirFS(p.Data)))

	p.MustStart(t)
	c.Await("the restart", func() bool { return strings.Count(p.Log(), ready) == 2 })
	c.Syncsh("eval", "for _ = 1, 20 do counter:inc() end")
	status := c.AwaitHealthy(1)
	for index := uint64(0); index < status.Index.Applied; {
		_, fields, _ := strings.Cut(p.AwaitLine(t, tookBackup), " index=")
		_, err := fmt.Sscan(fields, &index)
		nodetest.NoError(t, err)
	}
	p.Stop(t)

	nodetest.NoError(t, os.RemoveAll(p.Data))
	nodetest.NoError(t, os.Rename(earlier, p.Data))
	logged := len(p.Log())
	p.MustStart(t)
	c.Await("the start on the copy", func() bool { return strings.Contains(p.Log()[logged:], ready) })
	for backups := 1; backups <= 2; backups++ { // an alarm about the first backup precedes the second
		c.Syncsh("call", "counter", "inc")
		c.Await("a backup", func() bool {
			log = p.Log()[logged:]
			return strings.Count(log, tookBackup) >= backups
		})
	}
	lostIndex := strconv.FormatUint(status.Index.Applied, 10)
	if got := c.Syncsh("at", lostIndex, "counter.value", "--data", filepath.Join(destination, "log-"+status.Cluster)); got != "20" {
		t.Errorf("the counter is %s in the old log, want 20", got)
	}
	return log
}
