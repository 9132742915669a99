"""A flaky test: it sleeps for a fixed time, where it should wait for the order."""

import time
import unittest
from urllib.request import urlopen

URL = "http://orders:8080"


class Orders(unittest.TestCase):
    def test_orders_are_listed(self):
        for count in range(1, 21):
            urlopen(URL, data=b"tea")
            time.sleep(0.01)
            self.assertEqual(urlopen(URL).read().count(b"tea"), count)


unittest.main()
