<?php
const DB_HOST = 'mariadb';
const DB_NAME = 'wordpress';
const DB_USER = 'wordpress';
const DB_PASSWORD = 'example';
const WP_HOME = 'https://wordpress.example.test';
const WP_SITEURL = WP_HOME;
const WP_CONTENT_DIR = '/data';
// Block WordPress's outgoing requests, because the test network has no internet access.
const WP_HTTP_BLOCK_EXTERNAL = true;
const DISABLE_WP_CRON = true;

$_SERVER['HTTPS'] = 'on';
$table_prefix = 'wp_';
require_once ABSPATH . 'wp-settings.php';
