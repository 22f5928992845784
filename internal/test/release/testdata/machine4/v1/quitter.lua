object "quitter"
