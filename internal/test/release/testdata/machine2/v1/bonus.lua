object "bonus"
