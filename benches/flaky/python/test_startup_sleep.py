"""The client connects after a sleep, which can end before the server thread listens.

With FIXED=1, the client waits for an event that the server sets after listen().

Modeled on https://github.com/equinor/ert/issues/10314
"""

import os
import socket
import threading
import time
import unittest

FIXED = os.environ.get("FIXED") == "1"
TIMEOUT_SECONDS = 60


def serve_greeting(listener, listening):
    listener.listen()
    listening.set()
    connection, _ = listener.accept()
    with connection:
        connection.sendall(b"hello\n")


class ServerTest(unittest.TestCase):
    def test_client_receives_greeting(self):
        listener = socket.socket()
        self.addCleanup(listener.close)
        listener.bind(("127.0.0.1", 0))
        listening = threading.Event()
        server = threading.Thread(target=serve_greeting, args=(listener, listening))
        # A refused connection leaves the thread in accept(), which must not block exit.
        server.daemon = True
        server.start()

        if FIXED:
            self.assertTrue(listening.wait(TIMEOUT_SECONDS))
        else:
            time.sleep(0.1)

        client = socket.create_connection(listener.getsockname(), TIMEOUT_SECONDS)
        with client, client.makefile("rb") as response:
            self.assertEqual(response.readline(), b"hello\n")
        server.join()
