FROM wordpress
ENV PHPRC=/etc/php.ini
COPY apache.conf php.ini /etc/
COPY wp-config.php release.php version.txt /usr/share/wordpress/
