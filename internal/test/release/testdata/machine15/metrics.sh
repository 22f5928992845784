# A login may scrape the metrics.
./syncsh user add prometheus metrics >prometheus
./syncsh user permit prometheus metrics read:desk
