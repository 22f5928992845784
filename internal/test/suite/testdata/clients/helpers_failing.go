// This file has the outcomes of a job that earlier releases of the Go client lack.
package main

import "github.com/syncsh/syncsh/client"

func init() {
	giveUp = client.GiveUp
	snooze = client.Snooze
}
