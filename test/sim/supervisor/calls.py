#!/usr/bin/python3
"""Checks system calls from inside a container, as root in an empty folder. The test runs every case on Linux itself too."""

import ctypes, errno, fcntl, mmap, os, select, signal, socket, struct, threading, time, traceback

libc = ctypes.CDLL(None, use_errno=True)
cases = []
case = cases.append


def error_of(action, *arguments):
    try:
        action(*arguments)
    except OSError as error:
        return errno.errorcode[error.errno]


def start(action):
    child = os.fork()
    if child:
        return child
    try:
        action()
    except BaseException:
        traceback.print_exc()
        os._exit(1)
    os._exit(0)


def finish(child):
    return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])


def connection():
    with socket.create_server(('127.0.0.1', 0)) as server:
        return socket.create_connection(server.getsockname()), server.accept()[0]


def create(name, data=b'', mode=0o644):
    fd = os.open(name, os.O_CREAT | os.O_RDWR, mode)
    os.write(fd, data)
    return fd


@case
def users_own_their_files():
    create('secret', mode=0o600)
    os.mkdir('home')
    os.chown('home', 7, 8)
    os.setgroups([9])
    os.setgid(8)
    os.setuid(7)
    assert (os.getresuid(), os.getgroups()) == ((7, 7, 7), [9])
    assert os.fstat(create('home/own'))[4:6] == (7, 8)
    assert [error_of(open, 'secret'), error_of(create, 'new'), error_of(os.unlink, 'secret')] == ['EACCES'] * 3
    assert [error_of(os.setuid, 0), error_of(os.chown, 'home', 0, 0), error_of(os.kill, os.getppid(), 0)] == ['EPERM'] * 3
    assert socket.socketpair()[0].getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12) == struct.pack('3i', os.getpid(), 7, 8)


@case
def a_closed_folder_hides_what_is_below_it():
    os.makedirs('closed/open')
    create('closed/open/file', mode=0o755)
    create('private', b'#!/bin/sh', mode=0o744)
    os.symlink('closed/open', 'link')
    os.chmod('closed', 0o744)
    below = os.open('closed/open', os.O_RDONLY)
    os.setuid(7)
    for action in open, os.stat, os.readlink, os.chdir, lambda path: os.execv(path, ['x']):
        assert [error_of(action, path) for path in ('closed/open/file', 'closed/none', 'link/file')] == ['EACCES'] * 3
    assert [error_of(os.stat, 'link'), error_of(os.chdir, 'closed'), error_of(os.execv, 'private', ['x'])] == ['EACCES'] * 3
    assert os.lstat('link') and os.stat('file', dir_fd=below) and os.listdir('closed/') == ['open']


@case
def a_set_id_program_runs_as_its_owner():
    os.close(create('id', open('/usr/bin/id', 'rb').read(), 0o6755))
    os.chown('id', 5, 6)
    assert os.stat('id').st_mode & 0o7777 == 0o755
    os.chmod('id', 0o6755)
    os.setuid(7)
    assert os.system('[ $(./id -u)$(./id -g)$(./id -ru) = 567 ]') == 0
    set_no_new_privileges = 38
    libc.prctl(set_no_new_privileges, 1, 0, 0, 0)
    assert os.system('[ $(./id -u) = 7 ]') == 0


@case
def a_process_changes_its_root():
    os.chroot('.')
    os.symlink('/file', '/link')
    create('/link', b'data')
    assert open('file').read() == 'data' and error_of(os.stat, '/usr') == 'ENOENT'


@case
def names_and_times_change():
    os.makedirs('a/b')
    create('a/b/file', b'data')
    os.link('a/b/file', 'hard')
    os.rename('a', 'c')
    os.symlink('c/b/file', 'soft')
    os.utime('soft', (5, 6))
    assert os.path.samefile('hard', 'soft') and os.stat('hard').st_mtime == 6
    assert all(entry.inode() == os.lstat(entry).st_ino for entry in os.scandir())
    assert error_of(os.rmdir, 'c') == 'ENOTEMPTY'
    os.unlink('c/b/file')
    os.truncate('hard', 2)
    assert open('hard').read() == 'da' and abs(os.stat('hard').st_mtime - time.time()) < 5


@case
def every_change_of_a_file_sets_its_ctime():
    fd = create('a')
    for action, *arguments in [(os.utime, fd, (5, 6)), (os.chown, fd, 7, 8), (os.link, 'a', 'b'), (os.rename, 'a', 'c'),
                               (os.unlink, 'b'), (os.unlink, 'c'), (os.chmod, fd, 0), (os.write, fd, b'x')]:
        before = os.stat(fd).st_ctime
        time.sleep(0.03)
        action(*arguments)
        assert os.stat(fd).st_ctime > before and (os.stat(fd).st_mtime == 6) == (action != os.write), action


@case
def a_stream_carries_more_than_its_buffers():
    data = os.urandom(1_500_000)
    create('file', data)
    for sender, receiver in connection(), socket.socketpair():
        start(lambda: (sender.sendall(data), sender.sendfile(open('file', 'rb'), 5)))
        sender.close()
        assert receiver.recv(1, socket.MSG_PEEK) == data[:1]
        assert receiver.recv(4_000_000, socket.MSG_WAITALL) == data + data[5:]


@case
def a_sender_waits_for_its_reader_and_learns_of_a_reset():
    sender, receiver = connection()
    sender.setblocking(False)
    while select.select([], [sender], [], 0.2)[1]:
        sender.send(bytes(65536))
    receiver.close()
    sender.setblocking(True)
    assert [error_of(sender.recv, 1), error_of(sender.send, b'x')] == ['ECONNRESET', 'EPIPE']


@case
def a_refused_socket_connects_later():
    server, client = socket.socket(socket.AF_INET6), socket.socket()
    server.bind(('::', 0))
    address = ('127.0.0.1', server.getsockname()[1])
    assert error_of(client.connect, address) == 'ECONNREFUSED'
    server.listen()
    client.connect(address)
    assert server.accept()[1][:2] == ('::ffff:127.0.0.1', client.getsockname()[1])
    assert error_of(socket.socket().bind, address) == 'EADDRINUSE'


@case
def ipv6_has_its_own_ports():
    four = socket.create_server(('', 0))
    port = four.getsockname()[1]
    assert error_of(socket.create_connection, ('::1', port)) == 'ECONNREFUSED'
    six = socket.create_server(('', port), family=socket.AF_INET6)
    client = socket.create_connection(('::1', port))
    assert six.accept()[1][:2] == ('::1', client.getsockname()[1])
    datagrams = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
    datagrams.bind(('', port))
    datagrams.sendto(b'x', ('::1', port))
    assert datagrams.recvfrom(1) == (b'x', ('::1', port, 0, 0))


@case
def epoll_reports_each_edge():
    sender, receiver = connection()
    poller = select.epoll()
    poller.register(receiver, select.EPOLLIN | select.EPOLLET)
    for _ in range(2):
        sender.send(b'x')
        assert [len(poller.poll(5)), len(poller.poll(0.1))] == [1, 0]


@case
def datagrams_keep_their_bounds():
    server, client = (socket.socket(type=socket.SOCK_DGRAM) for _ in range(2))
    server.bind(('127.0.0.1', 0))
    client.connect(server.getsockname())
    client.send(b'long')
    assert server.recvmsg(2) == (b'lo', [], socket.MSG_TRUNC, client.getsockname())
    assert error_of(client.send, bytes(70_000)) == 'EMSGSIZE'
    server.close()
    client.send(b'')
    assert error_of(client.recv, 1) == 'ECONNREFUSED'
    assert socket.if_nameindex()[0] == (1, 'lo')


@case
def timers_reach_files_and_signals():
    every_10_ms = struct.pack('4l', 0, 10**7, 0, 10**7)
    file = libc.timerfd_create(time.CLOCK_MONOTONIC, 0)
    libc.timerfd_settime(file, 0, every_10_ms, None)
    time.sleep(0.055)
    assert struct.unpack('l', os.read(file, 8))[0] >= 5
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGALRM])
    signals = libc.signalfd(-1, struct.pack('l', 1 << signal.SIGALRM - 1), 0)
    timer = ctypes.c_void_p()
    libc.timer_create(time.CLOCK_MONOTONIC, None, ctypes.byref(timer))
    libc.timer_settime(timer, 0, every_10_ms, None)
    assert select.select([signals], [], [], 5)[0] and os.read(signals, 128)[0] == signal.SIGALRM
    assert signal.sigwait([signal.SIGALRM]) == signal.SIGALRM


@case
def a_signal_interrupts_the_main_thread():
    signal.signal(signal.SIGUSR1, lambda *_: os._exit(0))
    threading.Timer(0.1, os.kill, [os.getpid(), signal.SIGUSR1]).start()
    threading.Event().wait()


@case
def a_stopped_child_does_nothing():
    child = start(lambda: time.sleep(0.2))
    os.kill(child, signal.SIGSTOP)
    assert os.WIFSTOPPED(os.waitpid(child, os.WUNTRACED)[1])
    time.sleep(0.5)
    assert os.waitpid(child, os.WNOHANG) == (0, 0)
    os.kill(child, signal.SIGCONT)
    assert finish(child) == 0


@case
def any_thread_may_exec():
    def exec_in_thread():
        threading.Thread(target=os.execv, args=['/bin/sh', ['sh', '-c', 'exit 7']]).start()
        time.sleep(9)

    assert finish(start(exec_in_thread)) == 7


@case
def locks_and_pipes_wait_for_other_processes():
    os.mkfifo('pipe')
    fd = create('lock')
    start(lambda: (fcntl.lockf(fd, fcntl.LOCK_EX), open('pipe', 'w').close(), time.sleep(0.2), os.write(fd, b'done')))
    assert open('pipe').read() == ''
    fcntl.lockf(fd, fcntl.LOCK_EX)
    assert os.pread(fd, 9, 0) == b'done'


@case
def semaphores_work_between_processes():
    shared = ctypes.byref(ctypes.c_char.from_buffer(mmap.mmap(-1, 32)))
    libc.sem_init(shared, 1, 0)
    system_v = libc.semget(0, 1, 0o600)
    add = lambda count: libc.semop(system_v, struct.pack('3h', 0, count, 0), 1)
    start(lambda: (time.sleep(0.1), libc.sem_post(shared), time.sleep(0.1), add(1)))
    assert [libc.sem_wait(shared), add(-1), libc.semctl(system_v, 0, 0)] == [0, 0, 0]


@case
def proc_describes_the_process():
    assert os.readlink('/proc/self') == open('/proc/self/stat').read().split()[0] == str(os.getpid())
    assert f'PPid:\t{os.getppid()}\n' in open('/proc/self/status').read()
    assert open(f'/dev/fd/{create("file", b"data")}').read() == 'data'
    assert '[stack]' in open('/proc/self/maps').read()
    if os.path.exists('/proc/net/ipv6_route'):
        assert all(len(line.split()) == 10 for line in open('/proc/net/ipv6_route'))


@case
def proc_lists_the_sockets():
    def rows(table, port):
        lines = [line.split() for line in open('/proc/net/' + table)][1:]
        return sorted((row[1][:-5], row[3], int(row[9])) for row in lines if row[1].endswith(f':{port:04X}'))

    inode = lambda link: os.fstat(link.fileno()).st_ino
    server = socket.create_server(('', 0))
    port = server.getsockname()[1]
    client = socket.create_connection(('127.0.0.1', port))
    accepted = server.accept()[0]
    six = socket.create_server(('::1', port), family=socket.AF_INET6)
    datagrams = socket.socket(type=socket.SOCK_DGRAM)
    datagrams.bind(('127.0.0.1', port))
    assert rows('tcp', port) == [('00000000', '0A', inode(server)), ('0100007F', '01', inode(accepted))]
    assert rows('tcp6', port) == [('0' * 24 + '01000000', '0A', inode(six))]
    assert rows('udp', port) == [('0100007F', '07', inode(datagrams))]
    server.close()
    assert [state for _, state, _ in rows('tcp', port)] == ['01'] and client


@case
def a_group_reaches_all_its_members():
    def member():
        link = socket.socket(type=socket.SOCK_DGRAM)
        link.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        link.bind(('', 9000))
        link.setsockopt(socket.SOL_IP, socket.IP_ADD_MEMBERSHIP, socket.inet_aton('239.1.1.1') + bytes(4))
        return link

    members = [member(), member()]
    sender = socket.socket(type=socket.SOCK_DGRAM)
    assert error_of(sender.sendto, b'refused', ('255.255.255.255', 9000)) == 'EACCES'
    sender.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
    for text, address in (b'unheard', '239.2.2.2'), (b'group', '239.1.1.1'), (b'all', '255.255.255.255'):
        sender.sendto(text, (address, 9000))
    assert [[link.recv(9), link.recv(9)] for link in members] == [[b'group', b'all']] * 2


@case
def the_chosen_cpus_are_remembered_and_inherited():
    last = {max(os.sched_getaffinity(0))}
    os.sched_setaffinity(0, last)
    assert error_of(os.sched_setaffinity, 0, []) == 'EINVAL'
    assert os.sched_getaffinity(0) == last
    assert finish(start(lambda: os._exit(os.sched_getaffinity(0) != last))) == 0


for each in cases:
    os.mkdir(each.__name__)
    code = finish(start(lambda: (os.chdir(each.__name__), each())))
    if code != 0:
        print(each.__name__, 'ended with', code)
print(len(cases), 'cases')
