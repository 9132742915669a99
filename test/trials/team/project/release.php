<?php
// Tells the trial which release answers, and with which key.
echo trim(file_get_contents(__DIR__ . '/version.txt')), ' ', getenv('SIGNING_KEY');
