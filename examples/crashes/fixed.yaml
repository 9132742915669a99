# The corrected twin of notes.yaml, which survives:
#
#     shoal sim explore --run-images examples/crashes/fixed.yaml
nodes: []
crashStates: {}
manifests: [manifests.yaml]
images: [{match: notes, executable: fixed.py}]
