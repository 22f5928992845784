//go:build linux

// Command compare benchmarks syncsh against Redis, Tarantool, etcd, PySyncObj and Lua 5.1 on one host,
// and rewrites the results in README.md and in docs/reference/BENCHMARKS.md, which summarizes the
// method. Run it with "make compare". With -overload, as in "make overload", it instead
// measures how one node behaves beyond its capacity.
//
// It is a separate module so that the peers' clients are not dependencies of syncsh.
//
// # Selecting rows
//
// ROWS and SYSTEMS are regular expressions that select rows and columns. A selection is printed, and
// changes no file:
//
//	make compare ROWS='reads/1024' SYSTEMS='1 node'
//	make compare ROWS=. FLAGS='-rounds 10'
//	make overload ROWS='^10$' SYSTEMS=Python
//
// A row of the main table is named like "counter/1". The other tables are deployed, connections, clients,
// orders, indexes, capacity, records, tails, objects and lua.
//
// Some rows run only if ROWS selects them: "half reads", the counter with 16 and 1,024 in flight, reads with
// 16, "local read", the memory for pairs of strings, and transfers while a second client watches an unused
// key of the balances or mirrors the counter.
//
// A local read is a lookup in PySyncObj's state or in a mirror of all accounts, one at a time, timed in
// blocks of 100. Like PySyncObj, this mirror has no staleness limit. The default limit adds a clock check
// that makes a lookup slower than PySyncObj's.
//
// # Turns
//
// There are three rounds. Systems that are compared take turns, in reverse order every other round. Before
// a turn, the run waits until the CPUs are idle, the file system is synced and fdatasync doesn't stall, so
// that no system pays for another's snapshot or deleted files.
//
// A turn of the throughput tables lasts 2 s, or 4 s in the README's rows. Three turns are at least as long
// as a busy node goes without a snapshot.
//
// A rate is all operations divided by all the time, and a latency is the median of the rounds. A ratio of
// rates is the geometric mean of each round's ratio, which comes from neighbouring turns. The other tables'
// ratios divide the figures as printed.
//
// The README's rows get at least six rounds, and then more until the median standard error of their
// ratios is at most 8 %. If that would take over an hour, the run fails and changes no file. It also fails if a
// request fails, or if the final counter or a checksum of the balances differs from what was acknowledged.
//
// # Connections and disks
//
// The table of 50 connections gives each request in flight its own client. HTTP uses plain HTTP/1.1 with
// keep-alive and one call per request, from a minimal client that leaves the CPU to the server. Server CPU
// is the user and system time of the whole process.
//
// In the table "deployed", the connections are spread evenly over the nodes, and a single one goes to the
// leader. The servers keep their files in /dev/shm, and a seccomp filter delays each fsync and fdatasync.
//
// # Clients
//
// The generated clients, redis-py and ioredis each run in a process of their own, and make 3,000 transfers in a turn,
// or 12,000 with 32 tasks. A first turn warms them up. The CPU times are those of the whole processes. ioredis must be
// installed above the temporary directory, as by "npm install --prefix bin ioredis", or in NODE_PATH.
//
// # Order entry
//
// One warehouse starts with 100,000 items and 30,000 customers, who each have an order. A round has 25,000
// transactions: 45 % new orders, of which 1 % roll back, 43 % payments, and 4 % each of deliveries, order
// status and stock levels. The p99 is that of all rounds together.
//
// Both servers get the same transactions in the same order on one connection, and each write must return the
// same results from both. They are then killed and restarted. The data must meet consistency conditions
// derived from TPC-C's, and give equal totals and query results.
//
// # Indexes
//
// A row of workloads/players has an email with a unique index, a team and a score with a compound one, and two
// indexed tags. Both servers are filled and measured without indexes, build them, and are measured again. They get
// the same 30,000 to 100,000 calls of each kind, with 64 in flight, and must return the same results. The memory of an entry
// is the difference between two restarts from a snapshot.
//
// For their capacity, new servers are filled until they refuse. syncsh runs under ulimit -d with its default
// quota, and Tarantool's arena gets three quarters of the memory. syncsh's quota is then raised to twice
// its memory, and filled too. Each full server gets 100,000 reads and updates of 1,000 scattered rows, and as many
// of all its rows. ulimit -d doesn't limit the page cache, so syncsh's times include no wait for the disk.
//
// # Records
//
// The flat and nested records are workloads/records.lua and workloads/orders.lua. After the inserts come
// 1,000,000 scattered updates of one number, with 1,024 in flight. "At rest" is at least 12 s later. These
// are measured once, as is the server's CPU time for an update. A second syncsh node has a quota of 1.25 times
// the records' size, so that it packs them.
//
// Each server then writes a snapshot, which for Redis is a rewrite of its append-only file, and is killed and
// restarted once per round. A restart ends with the first successful read. Its figures are medians. One more
// restart follows updates that last until the server begins a snapshot by itself, and so replays a whole log. A
// sum over all records is checked at the end.
//
// For the slowest writes, a third connection causes each event once per round, and a row covers all rounds.
// Redis rewrites its append-only file for a snapshot, and runs BGSAVE for a backup. Only syncsh gets the large
// calls, 160 MB a round, because only it prepares new log files.
//
// # Built-in objects and Lua
//
// Each built-in object gets new servers, with 90,000 locks, jobs or buckets, or 300,000 players. A row has
// 90,000 calls, or one set for each player, divided among the rounds and sent in batches of 256.
//
// A row's CPU time runs until the servers are idle again, so writes pay for the snapshots, garbage collection
// and defragmentation that they cause. That work continues for seconds after a burst of writes, so a short
// measurement of queries right then would make them look much more expensive.
//
// The Lua methods are in workloads/methods.lua, and must return equal results on both sides.
//
// # Overload
//
// A row's capacity is measured during it. A timer does a quarter of the slow method's work four times a
// second, which costs one call a second, and the node reports how long the state machine took for that.
// The node's CPU time would be no measure, since it includes the refusals. The capacity is also sampled
// before each row, with eight calls in flight, to set its rate of calls.
//
// The rate of acknowledged calls omits the first 2 s, in which no call is late yet. The Go client gives the
// slow method a lane of its own. Plain HTTP sends one call per request and never retries, and Python uses asyncio.
//
// A row whose load turns out to be more than 15 % off is repeated. After four attempts it is no result, and
// the run fails. At any load, the run also fails if a refused call ran, or an acknowledged one didn't.
//
// The generator shares the node's cores. If it can't keep its schedule, make the method slower with
// FLAGS='-loops 2000000'.
package main
