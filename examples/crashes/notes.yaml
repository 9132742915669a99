# Crashes notes.py on your computer's Python. It needs neither root nor Docker:
#
#     shoal sim explore --run-images examples/crashes/notes.yaml
nodes: []
crashStates: {}
manifests: [manifests.yaml]
images: [{match: notes, executable: notes.py}]
