// Tells the client in this pod to finish, and waits until it has read and written once more through each member.

await fetch('http://127.0.0.1:8080');
